/* readahead.h (public) - lets the caller of a READ limit what the cache reads ahead. */
#ifndef QFS_CACHE_READAHEAD_H
#define QFS_CACHE_READAHEAD_H

#include "kv/kv.h"

/* The nodes never see the flags of a READ. With this one, the other bits count the bytes that may follow the read. */
#define CACHE_AHEAD_LIMITED (UINT32_C(1) << 31)

/* Says that the reader will stop at the offset `end`. 0 means no limit. */
static inline void cache_limit_read_ahead(struct kv_op *read, uint64_t end)
{
    uint64_t rest = end - min_u64(end, read->off + read->len);
    if (end && rest < CACHE_AHEAD_LIMITED) read->flags = CACHE_AHEAD_LIMITED | (uint32_t)rest;
}

/* Returns that offset, or UINT64_MAX. */
static inline uint64_t cache_read_ahead_limit(const struct kv_op *read)
{
    return read->flags & CACHE_AHEAD_LIMITED ? read->off + read->len + (read->flags & ~CACHE_AHEAD_LIMITED)
                                             : UINT64_MAX;
}

#endif
