/* ranges.h - cached file data: byte ranges that do not overlap. A hole is a range without bytes.
 *
 * A range counts as reused once it has served more bytes than it holds. Other ranges are evicted first, so a scan of
 * many files does not displace the data that programs keep reading. Ranges that a long stream has passed go before all
 * others, so the stream keeps only memory that nothing else needs. */
#ifndef QFS_CACHE_RANGES_H
#define QFS_CACHE_RANGES_H

#include "mount/cache/cache.h"

#define SPARE_BLOCKS_MAX 4u

struct ranges {
    struct omap *index;           /* (inode, offset) to the address of a range */
    struct list fresh;            /* not reused, oldest first */
    struct list passed;           /* not reused and left behind by a stream, oldest first */
    struct list reused;           /* least recently used first */
    uint64_t bytes, reused_bytes; /* including bookkeeping */
    struct buf joined;
    const struct cache_allocator *blocks;
    void *spares[SPARE_BLOCKS_MAX]; /* Filling a used block is much faster than faulting in a new one. */
    unsigned nspares;
};

void cache__ranges_init(struct ranges *rs, const struct cache_allocator *blocks);
void cache__ranges_free(struct ranges *rs);
/* Overwrites the cached bytes of [off, off + data.n), and forgets its holes. With `fill`, it stores all of `data`. */
void cache__ranges_write(struct ranges *rs, uint64_t ino, uint64_t off, struct slice data, bool fill);
/* Notes that [off, end) has only zeros. Nothing may be cached from `off` on. */
void cache__ranges_add_hole(struct ranges *rs, uint64_t ino, uint64_t off, uint64_t end);
/* The first offset in [off, end) that is not cached, or `end`. */
uint64_t cache__ranges_gap(const struct ranges *rs, uint64_t ino, uint64_t off, uint64_t end);
/* The bytes [off, end), which must be cached. They are valid until the next call. */
struct slice cache__ranges_read(struct ranges *rs, uint64_t ino, uint64_t off, uint64_t end, uint64_t now);
/* These two act on the ranges that lie wholly within [off, end) and have not been reused. */
void cache__ranges_mark_passed(struct ranges *rs, uint64_t ino, uint64_t off, uint64_t end);
void cache__ranges_drop_unused(struct ranges *rs, uint64_t ino, uint64_t off, uint64_t end);
/* Drops the file's bytes from `size` on. */
void cache__ranges_truncate(struct ranges *rs, uint64_t ino, uint64_t size);
/* Evicts ranges until they take at most `limit` bytes. Reuse before the time `recent` does not protect a range. */
void cache__ranges_trim(struct ranges *rs, uint64_t limit, uint64_t recent);
/* Frees everything except the ranges of at most `bytes` that start a file and have been read. */
void cache__ranges_keep_small(struct ranges *rs, uint64_t bytes);

#endif
