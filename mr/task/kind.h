/* kind.h - what a task leaves to the kind of its job. Each function may be NULL, and is called once for a task. It
 * returns 0, or a negative error and `why`. */
#ifndef QFS_MR_TASK_KIND_H
#define QFS_MR_TASK_KIND_H

#include "mr/shuffle/collect.h"
#include "mr/task/task.h"

struct mr_task_kind {
    /* Replaces a whole map task, including the search for bad records and for a lack of space. */
    int (*run)(const struct job *j, const struct task *t, const struct program_context *c, struct task_result *out);
    /* Replaces the mapper. */
    int (*map)(const struct program_context *c, const struct task *t, struct mr_kept *kept, struct collect *out,
               struct buf *why);
    /* Replaces the reducer, unless the job has a built-in one. It may fill the memory of `space`, and spill there. */
    int (*reduce)(const struct program_context *c, const struct merge_options *space, struct sorted *in,
                  struct sink *out, struct buf *why);
};

extern const struct mr_task_kind mr__each_tasks, mr__join_tasks;

#endif
