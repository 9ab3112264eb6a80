/* each_task.h - runs the command of `mr each` on one file. */
#ifndef QFS_MR_EACH_EACH_TASK_H
#define QFS_MR_EACH_EACH_TASK_H

#include "mr/task/task.h"

/* On success, either the attempt's directory has its synced files, or the input counts as skipped. Otherwise it removes
 * the directory, and returns a negative error and the result's `why`. */
int mr__each_run(const struct job *j, const struct task *t, const struct program_context *c,
                 struct task_result *result);

#endif
