/* tasks.h - the map and reduce tasks of a join (job/join.h).
 *
 * In a join that shuffles, a pair's value is a byte for its table (enum mr_join_side) and the row's text. For the
 * input, the row's place lies between them, as three varints. The other table has the first map tasks, so its rows of
 * a key reach the reducer before those of the input. */
#ifndef QFS_MR_JOIN_TASKS_H
#define QFS_MR_JOIN_TASKS_H

#include "mr/task/kind.h"

/* `space` has the memory for the other table's rows of one key, and names the file to which they spill. Returns 0, or a
 * negative error and `why`. */
int mr__join_reduce(const struct program_context *c, const struct merge_options *space, struct sorted *in,
                    struct sink *out, struct buf *why);

#endif
