/* zeros.h - decides how many pages of zeros a small write to the current LOG segment takes along. Pure.
 *
 * The first write to a block that is only allocated also commits the filesystem's journal, which costs a second flush.
 * Zeros spare the following writes that cost. Batches fill a segment from its start and far skeletons from its end, so
 * the untouched pages form one gap. Zeros come only out of that gap, and therefore never replace a page in use. */
#ifndef QFS_RAFT_LOG_ZEROS_H
#define QFS_RAFT_LOG_ZEROS_H

#include "base/base.h"

/* The pages from `from` up to `to` may never have been written. A zeroed struct is empty. */
struct untouched {
    uint32_t from, to;
};

/* Records a batch that ends before page `end`. Returns the pages of zeros that follow it, at most `wanted`. */
static inline uint32_t raft__zeros_after(struct untouched *gap, uint32_t end, uint32_t wanted)
{
    check(gap->from <= gap->to);
    if (end <= gap->from) return 0;
    gap->from = (uint32_t)min_u64(end + wanted, gap->to);
    return gap->from > end ? gap->from - end : 0;
}

/* Records a far skeleton that begins at page `start`. Returns the pages of zeros that precede it, at most `wanted`. */
static inline uint32_t raft__zeros_before(struct untouched *gap, uint32_t start, uint32_t wanted)
{
    check(gap->from <= gap->to);
    if (start >= gap->to) return 0;
    gap->to = (uint32_t)max_u64(start - min_u64(start, wanted), gap->from);
    return start > gap->to ? start - gap->to : 0;
}

#endif
