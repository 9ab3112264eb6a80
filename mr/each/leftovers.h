/* leftovers.h - the finished files of failed or killed runs of `mr each` that have the same output as a new job.
 *
 * The new job takes those that it would otherwise make again. The others stay until it has published its output, or
 * needs their space. */
#ifndef QFS_MR_EACH_LEFTOVERS_H
#define QFS_MR_EACH_LEFTOVERS_H

#include "mr/coordinator/coord.h"

/* Before the job is created, refuses it if it has no input, or if only the user knows whether the files are still good.
 * Returns 0, or a negative error and the run's `why`. */
int mr__leftovers_check(struct run *r, const char *output);

/* Before the job is created, removes the files that it will not take, unless they may be the only copy of an input. */
void mr__leftovers_release(const struct run *r, const char *output);

/* Moves the files into the new job, and adds them to its journal. Sets *any if there were some. Returns as above. */
int mr__leftovers_take(struct run *r, bool *any);

/* Removes the stopped jobs after the output has been published. */
void mr__leftovers_discard(struct run *r);

#endif
