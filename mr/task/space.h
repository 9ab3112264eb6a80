/* space.h - finds out whether a command may have failed for lack of space, which many programs do not say. */
#ifndef QFS_MR_TASK_SPACE_H
#define QFS_MR_TASK_SPACE_H

#include "base/base.h"

/* Returns the bytes that this process and its descendants have written, or 0 if the kernel does not say. */
uint64_t mr__space_written(void);

/* Reserves and frees a little more than `bytes` and a few files in the directory, which unlike statfs(2) meets every
 * kind of quota. Returns 0, or -ENOSPC or -EDQUOT and an addition to `why`. */
int mr__space_check(const char *directory, uint64_t bytes, struct buf *why);

#endif
