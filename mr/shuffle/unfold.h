/* unfold.h - the totals of a reduce task, from the stored form of fold.h.
 *
 * The task adds up one bucket at a time, within the processor's cache, and sorts only the groups that it has to print.
 * Groups that exceed its memory are spilled in sorted runs.
 *
 * A distinct count takes two rounds. The first finds each member once, and folds it into a count for its key, just as
 * a map task would. The second adds these counts to the other figures. */
#ifndef QFS_MR_SHUFFLE_UNFOLD_H
#define QFS_MR_SHUFFLE_UNFOLD_H

#include "mr/job/job.h"
#include "mr/shuffle/shuffle.h"

/* Adds up the chunks of `stored`. `space` is borrowed. It has the memory, and names the files to which groups spill. */
struct mr_unfold *mr__unfold_new(const struct job *j, struct sorted *stored, const struct merge_options *space);
/* Prints the result, unless it needs the job's reducer. Returns whether it did. */
bool mr__unfold_print(struct mr_unfold *u, struct sink *out);
/* Returns the pairs that this reducer needs, in the order of their keys, and with any error so far. */
struct sorted *mr__unfold_pairs(struct mr_unfold *u);
/* Frees it, and returns the number of groups and ordinary pairs that it has read. */
uint64_t mr__unfold_end(struct mr_unfold *u);

#endif
