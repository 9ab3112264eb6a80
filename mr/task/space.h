/* space.h - finds out whether a command may have failed for lack of space, which many programs do not say. */
#ifndef QFS_MR_TASK_SPACE_H
#define QFS_MR_TASK_SPACE_H

#include "mr/job/job.h"

/* Returns the bytes that this process and its descendants have written, or 0 if the kernel does not say. */
uint64_t mr__space_written(void);

/* Reserves and frees a little more than `bytes` and a few files in the directory, which unlike statfs(2) meets every
 * kind of quota. Returns 0, or -ENOSPC or -EDQUOT and an addition to `why`. */
int mr__space_check(const char *directory, uint64_t bytes, struct buf *why);

/* Looks for signs that a write has failed since `began` (by mr__now()). It asks the mounts of the job's output, of
 * TMPDIR, of the working directory and of `input`, which may be NULL. It also notices a working directory or /tmp that
 * was used meanwhile and is full. Returns 0, or -ENOSPC and an addition to `why`. */
int mr__space_look_back(const struct job *j, const char *input, uint64_t began, struct buf *why);

/* Returns true if the path is in a mount of quorumfs. */
bool mr__space_is_quorumfs(const char *path);

/* Returns ENOSPC or EDQUOT if another program's output has the message of that error, and otherwise 0. */
int mr__space_named_in(struct slice text);

static inline bool mr__space_is_error(int err) { return err == -ENOSPC || err == -EDQUOT; }

#endif
