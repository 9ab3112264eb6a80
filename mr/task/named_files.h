/* named_files.h - the files that a reducer writes into $MR_FILES, which appear in the output beside the parts.
 *
 * Each attempt has a directory of its own in the job's `attempts`, and reports the number and size of its files as two
 * counters. The coordinator publishes those of the attempts that count, like the results of `mr each`. The directory
 * lies in one that holds nothing else, so that a name such as ../x is noticed. */
#ifndef QFS_MR_TASK_NAMED_FILES_H
#define QFS_MR_TASK_NAMED_FILES_H

#include "mr/task/keep.h"
#include "mr/job/job.h"

static inline bool mr__may_name_files(const struct job *j)
{
    return !j->lab && !j->format.order.map_only && !mr__program_is_built_in(j->reduce);
}

/* Returns the value of MR_FILES for an attempt. The caller frees it. */
char *mr__named_files_directory(const char *attempts, uint32_t task, uint32_t attempt);

/* Returns what a task, or all of them, have reported. It has no checksum. */
struct mr_tally mr__named_files_reported(const struct counters *counters);

struct mr_named_files {
    char *directory, *parent;
    struct mr_keeping keeping;
    struct buf *why;
};

/* Makes the directory. Returns 0, or a negative error and `why`. The caller closes it in either case. */
int mr__named_files_open(struct mr_named_files *f, const struct program_context *c, const char *attempts,
                         uint32_t attempt, struct buf *why);

/* Checks, syncs and counts the files if the task's result `rc` is 0, and otherwise removes them. Returns the new
 * result. */
int mr__named_files_close(struct mr_named_files *f, int rc);

#endif
