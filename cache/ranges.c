/* ranges.c - see ranges.h. */
#include "cache/ranges.h"

#include <stdlib.h>

#define KEY_BYTES      16u
#define RANGE_OVERHEAD 128u                /* the struct, its index row and allocator headers */
#define GROW_MAX       ((size_t)128 * KIB) /* Appends extend a range up to this size. */

struct range {
    struct list lru;
    uint64_t ino, off;
    size_t length, capacity;
    uint8_t *bytes;
};

static uint64_t end_of(const struct range *r) { return r->off + r->length; }

static struct slice key_of(uint8_t key[KEY_BYTES], uint64_t ino, uint64_t off)
{
    store_be64(key, ino);
    store_be64(key + sizeof ino, off);
    return slice_of(key, KEY_BYTES);
}

static struct range *range_at(const struct omap_iter *it, uint64_t ino)
{
    struct range *r = NULL;
    if (it->valid) memcpy(&r, omap_iter_value(it).p, sizeof(struct range *));
    return r && r->ino == ino ? r : NULL;
}

static struct range *at_or_before(const struct ranges *rs, uint64_t ino, uint64_t off)
{
    uint8_t key[KEY_BYTES];
    struct omap_iter it;
    omap_seek_le(&it, rs->index, key_of(key, ino, off));
    return range_at(&it, ino);
}

static struct range *at_or_after(const struct ranges *rs, uint64_t ino, uint64_t off)
{
    uint8_t key[KEY_BYTES];
    struct omap_iter it;
    omap_seek(&it, rs->index, key_of(key, ino, off));
    return range_at(&it, ino);
}

static void mark_used(struct ranges *rs, struct range *r)
{
    list_remove(&r->lru);
    list_push_back(&rs->lru, &r->lru);
}

static struct range *range_new(struct ranges *rs, uint64_t ino, uint64_t off)
{
    uint8_t key[KEY_BYTES];
    struct range *r = xmalloc(sizeof *r);
    *r = (struct range){.ino = ino, .off = off};
    list_push_back(&rs->lru, &r->lru);
    omap_put(rs->index, key_of(key, ino, off), slice_of(&r, sizeof(struct range *)));
    rs->bytes += RANGE_OVERHEAD;
    return r;
}

/* A block is never resized, because it is larger than GROW_MAX. */
static bool is_block(const struct ranges *rs, size_t capacity) { return rs->blocks.alloc && capacity == CACHE_BLOCK; }

static void range_free(struct ranges *rs, struct range *r)
{
    uint8_t key[KEY_BYTES];
    omap_del(rs->index, key_of(key, r->ino, r->off));
    list_remove(&r->lru);
    rs->bytes -= RANGE_OVERHEAD + r->capacity;
    if (is_block(rs, r->capacity)) {
        rs->blocks.free(r->bytes, r->capacity);
    } else {
        free(r->bytes);
    }
    free(r);
}

static void append(struct ranges *rs, struct range *r, struct slice data)
{
    if (!r->bytes || r->length + data.n > r->capacity) {
        size_t capacity = max_u64(r->length + data.n, min_u64(2 * r->capacity, GROW_MAX));
        r->bytes = is_block(rs, capacity) ? rs->blocks.alloc(capacity) : xrealloc(r->bytes, capacity);
        rs->bytes += capacity - r->capacity;
        r->capacity = capacity;
    }
    memcpy(r->bytes + r->length, data.p, data.n);
    r->length += data.n;
    mark_used(rs, r);
}

/* Writes as much as falls into one range or one gap, and returns how much that is. */
static size_t write_part(struct ranges *rs, uint64_t ino, uint64_t off, struct slice data, bool fill)
{
    struct range *before = at_or_before(rs, ino, off);
    if (before && off < end_of(before)) {
        data.n = min_u64(data.n, end_of(before) - off);
        memcpy(before->bytes + (off - before->off), data.p, data.n);
        return data.n;
    }
    const struct range *after = at_or_after(rs, ino, off);
    if (after) data.n = min_u64(data.n, after->off - off);
    bool extends = before && end_of(before) == off && before->length + data.n <= GROW_MAX;
    if (fill) append(rs, extends ? before : range_new(rs, ino, off), data);
    return data.n;
}

void cache__ranges_write(struct ranges *rs, uint64_t ino, uint64_t off, struct slice data, bool fill)
{
    for (size_t done = 0; done < data.n;)
        done += write_part(rs, ino, off + done, slice_sub(data, done, data.n - done), fill);
}

uint64_t cache__ranges_gap(const struct ranges *rs, uint64_t ino, uint64_t off, uint64_t end)
{
    while (off < end) {
        const struct range *r = at_or_before(rs, ino, off);
        if (!r || end_of(r) <= off) return off;
        off = end_of(r);
    }
    return end;
}

struct slice cache__ranges_read(struct ranges *rs, uint64_t ino, uint64_t off, uint64_t end)
{
    buf_clear(&rs->joined);
    for (uint64_t at = off; at < end;) {
        struct range *r = at_or_before(rs, ino, at);
        check(r && at < end_of(r));
        mark_used(rs, r);
        struct slice part = slice_of(r->bytes + (at - r->off), min_u64(end, end_of(r)) - at);
        if (part.n == end - off) return part;
        put_bytes(&rs->joined, part);
        at += part.n;
    }
    return buf_slice(&rs->joined);
}

void cache__ranges_truncate(struct ranges *rs, uint64_t ino, uint64_t size)
{
    struct range *r = at_or_before(rs, ino, UINT64_MAX);
    for (; r && r->off >= size; r = at_or_before(rs, ino, UINT64_MAX)) range_free(rs, r);
    if (r && end_of(r) > size) r->length = size - r->off;
}

void cache__ranges_trim(struct ranges *rs, uint64_t limit)
{
    list_for_each_safe(link, next, &rs->lru)
    {
        if (rs->bytes <= limit) break;
        range_free(rs, container_of(link, struct range, lru));
    }
    if (limit == 0) buf_free(&rs->joined);
}

void cache__ranges_init(struct ranges *rs, struct cache_allocator blocks)
{
    *rs = (struct ranges){.index = omap_new(), .blocks = blocks};
    list_init(&rs->lru);
}

void cache__ranges_free(struct ranges *rs)
{
    cache__ranges_trim(rs, 0);
    omap_free(rs->index);
}
