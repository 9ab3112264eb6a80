/* jobs.h - runs the production code of clones, rollbacks and undelete as a further client of a run. */
#ifndef QFS_TESTS_SIM_LAWS_JOBS_H
#define QFS_TESTS_SIM_LAWS_JOBS_H

#include "admin/backup/backup.h"
#include "tests/sim/laws/laws.h"

struct laws_job {
    struct backup_cmd job;
    struct laws *w;
    uint64_t waits_left; /* until it is killed; 0: it is not */
    bool resumes;
};

/* If the cluster does not respond, the job begins as a failed one. */
void laws_begin_job(struct laws *w, struct laws_job *j, const struct fs_snapshot *snapshot);
/* Returns the job's error. Law 6 is broken unless that is `refusal`, or a fault or an earlier failure explains it. */
int laws_end_job(struct laws_job *j, int refusal);

#endif
