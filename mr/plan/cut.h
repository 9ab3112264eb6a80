/* cut.h - turns the files of a plan into map tasks: large files are split, and small files are grouped. */
#ifndef QFS_MR_PLAN_CUT_H
#define QFS_MR_PLAN_CUT_H

#include "mr/plan/split.h"

/* Fills in the splits of a plan that has its files. Returns 0, or a negative error and `why`. */
int mr__plan_cut(struct plan *p, uint64_t split_bytes, const struct format *f, const struct plan_options *o,
                 struct buf *why);

/* Returns true if a plan with guessed cuts may have one at either end of this split. */
bool mr__plan_may_have_guessed(const struct plan *p, const struct format *f, const struct split *s);
/* Replaces the guessed cuts with those that a scan finds. Returns 0, or a negative error and `why`. */
int mr__plan_recut(struct plan *p, uint64_t step, const struct format *f, const struct plan_options *o,
                   struct buf *why);

/* Returns the bytes of all files that the task reads. */
uint64_t mr__plan_task_bytes(const struct plan *p, const struct split *s);

/* Estimates the bytes that the task's mapper gets. All tiny tasks count alike. */
uint64_t mr__plan_task_work(const struct plan *p, const struct format *f, const struct split *s);

/* Appends a description of the task's input. */
void mr__plan_describe(struct buf *out, const struct plan *p, const struct split *s);

#endif
