/* audit.h - joins the accounts of a job's tasks, decides whether its result may be published, and reports on it. */
#ifndef QFS_MR_COORDINATOR_AUDIT_H
#define QFS_MR_COORDINATOR_AUDIT_H

#include "mr/job/job.h"
#include "mr/plan/state/journal.h"
#include "mr/plan/split.h"
#include "mr/job/account.h"

struct mr_audit {
    const struct job *job;
    const struct plan *plan;
    const struct counters *of_maps, *of_reduces;
    const struct piece *pieces; /* by map task; NULL: the job uses none */
};

/* Returns false if the job does not count rows. Otherwise the caller must clear the total. */
bool mr__audit_total(const struct mr_audit *audit, struct mr_account *total);

/* Fails if every row was skipped, if no row has some path, or if a column has two readings. Returns 0, or -ECANCELED
 * and `why`. */
int mr__audit_check(const struct mr_audit *audit, struct buf *why);

/* Adds warnings, the counts for the summary, and a line with an example for each cause. It reads the input to find
 * their lines. */
void mr__audit_report(const struct mr_audit *audit, bool json, struct buf *warnings, struct buf *summary,
                      struct buf *lines);

/* Returns true if the job has read a file with semicolons, or if it filters rows and has seen numbers such as 1.234 and
 * 2,5 in one column of a file. */
bool mr__audit_copies_doubt(const struct mr_audit *audit);

#endif
