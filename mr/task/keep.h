/* keep.h - makes the directories of an attempt, and keeps the files that its program has written there. */
#ifndef QFS_MR_TASK_KEEP_H
#define QFS_MR_TASK_KEEP_H

#include "mr/plan/results.h"
#include "mr/job/programs/program.h"

/* The caller sets all but the last field. */
struct mr_keeping {
    const struct program_context *context;
    struct buf *why;      /* for a result that is refused */
    bool knows_path;      /* The program may have written the attempt's path into a file. */
    struct stat attempts; /* of that directory, which has the job's owner and group */
    struct stat created;  /* has the owner and group that this worker gives to new files */
};

/* Returns 0 or a negative errno. */
int mr__keep_make_directory(struct mr_keeping *k, const char *path);

/* Gives a result to the job's user, and syncs it. `keeping` is a struct mr_keeping. */
int mr__keep_result(void *keeping, const struct mr_result *result);

#endif
