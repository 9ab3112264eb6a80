/* fingerprint.h - detects that the programs of a job have changed between two coordinators.
 *
 * Each coordinator records a hash of the programs' files in epoch-E/programs before it runs a task. An attempt number
 * contains its epoch, so the results of older programs can be recognized wherever they turn up. */
#ifndef QFS_MR_PLAN_FINGERPRINT_H
#define QFS_MR_PLAN_FINGERPRINT_H

#include "mr/job/job.h"
#include "mr/plan/state/jobdir.h"

/* The first epochs whose results the current programs would reproduce. */
struct valid_epochs {
    uint32_t map, reduce;
    uint32_t rules; /* Earlier epochs ran the previous release, which read tables by other rules. */
};

/* Compares the programs with those of the first `epochs` epochs of the job directory `path`. */
struct valid_epochs mr__fingerprint_compare(const struct job *j, const char *path, uint32_t epochs);

/* Records the programs durably for the epoch that `d` holds. Returns 0, or a negative error and `why`. */
int mr__fingerprint_record(const struct job *j, const struct jobdir *d, struct buf *why);

/* Returns a hash of what makes an update run all files again: the command, --set and --file. It is never 0. */
uint64_t mr__fingerprint_recipe(const struct job *j);

/* The same for the scripts that the command of `mr each` names, but it may be 0. Other files may be its own logs. */
uint64_t mr__fingerprint_scripts(const struct job *j);

#endif
