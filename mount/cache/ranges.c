/* ranges.c - see ranges.h. */
#include "mount/cache/ranges.h"

#include <stdlib.h>

#define KEY_BYTES      16u
#define RANGE_OVERHEAD 144u                /* the struct, its index row and allocator headers */
#define GROW_MAX       ((size_t)128 * KIB) /* Appends extend a range up to this size. */

struct range {
    struct list lru;
    uint64_t ino, off;
    size_t length, capacity;
    uint64_t served, used; /* bytes read from it, and the time of the last read */
    bool reused;
    uint8_t *bytes; /* NULL for a hole */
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

static uint64_t bytes_of(const struct range *r) { return RANGE_OVERHEAD + r->capacity; }

static void move_to_back(struct ranges *rs, struct range *r)
{
    list_remove(&r->lru);
    list_push_back(r->reused ? &rs->reused : &rs->fresh, &r->lru);
}

static void note_served(struct ranges *rs, struct range *r, uint64_t bytes, uint64_t now)
{
    r->served += bytes;
    r->used = now;
    if (!r->reused && r->served <= r->length) return;
    if (!r->reused) rs->reused_bytes += bytes_of(r);
    r->reused = true;
    move_to_back(rs, r);
}

static struct range *range_new(struct ranges *rs, uint64_t ino, uint64_t off)
{
    uint8_t key[KEY_BYTES];
    struct range *r = xmalloc(sizeof *r);
    *r = (struct range){.ino = ino, .off = off};
    list_push_back(&rs->fresh, &r->lru);
    omap_put(rs->index, key_of(key, ino, off), slice_of(&r, sizeof(struct range *)));
    rs->bytes += RANGE_OVERHEAD;
    return r;
}

/* A block is never resized, because it is larger than GROW_MAX. */
static bool is_block(const struct ranges *rs, size_t capacity) { return rs->blocks && capacity == CACHE_BLOCK; }

static void *block_new(struct ranges *rs)
{
    return rs->nspares ? rs->spares[--rs->nspares] : rs->blocks->alloc(CACHE_BLOCK);
}

static void range_free(struct ranges *rs, struct range *r)
{
    uint8_t key[KEY_BYTES];
    omap_del(rs->index, key_of(key, r->ino, r->off));
    list_remove(&r->lru);
    rs->bytes -= bytes_of(r);
    if (r->reused) rs->reused_bytes -= bytes_of(r);
    if (is_block(rs, r->capacity) && rs->nspares < SPARE_BLOCKS_MAX) {
        rs->spares[rs->nspares++] = r->bytes;
    } else if (is_block(rs, r->capacity)) {
        rs->blocks->free(r->bytes, r->capacity);
    } else {
        free(r->bytes);
    }
    free(r);
}

static void append(struct ranges *rs, struct range *r, struct slice data)
{
    if (!r->bytes || r->length + data.n > r->capacity) {
        size_t capacity = max_u64(r->length + data.n, min_u64(2 * r->capacity, GROW_MAX));
        r->bytes = is_block(rs, capacity) ? block_new(rs) : xrealloc(r->bytes, capacity);
        rs->bytes += capacity - r->capacity;
        if (r->reused) rs->reused_bytes += capacity - r->capacity;
        r->capacity = capacity;
    }
    memcpy(r->bytes + r->length, data.p, data.n);
    r->length += data.n;
    move_to_back(rs, r);
}

void cache__ranges_add_hole(struct ranges *rs, uint64_t ino, uint64_t off, uint64_t end)
{
    check(off < end && !at_or_after(rs, ino, off));
    range_new(rs, ino, off)->length = end - off;
}

/* Forgets the part of a hole that lies in [off, end). */
static void cut_hole(struct ranges *rs, struct range *hole, uint64_t off, uint64_t end)
{
    if (end < end_of(hole)) range_new(rs, hole->ino, end)->length = end_of(hole) - end;
    hole->length = off - hole->off;
    if (hole->length == 0) range_free(rs, hole);
}

/* Writes as much as falls into one range or one gap, and returns how much that is. */
static size_t write_part(struct ranges *rs, uint64_t ino, uint64_t off, struct slice data, bool fill)
{
    struct range *before = at_or_before(rs, ino, off);
    if (before && off < end_of(before) && !before->bytes) {
        cut_hole(rs, before, off, off + data.n);
        before = at_or_before(rs, ino, off);
    }
    if (before && off < end_of(before)) {
        data.n = min_u64(data.n, end_of(before) - off);
        memcpy(before->bytes + (off - before->off), data.p, data.n);
        return data.n;
    }
    const struct range *after = at_or_after(rs, ino, off);
    if (after) data.n = min_u64(data.n, after->off - off);
    bool extends = before && before->bytes && end_of(before) == off && before->length + data.n <= GROW_MAX;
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

struct slice cache__ranges_read(struct ranges *rs, uint64_t ino, uint64_t off, uint64_t end, uint64_t now)
{
    buf_clear(&rs->joined);
    for (uint64_t at = off; at < end;) {
        struct range *r = at_or_before(rs, ino, at);
        check(r && at < end_of(r));
        const size_t n = min_u64(end, end_of(r)) - at;
        note_served(rs, r, n, now);
        if (r->bytes && n == end - off) return slice_of(r->bytes + (at - r->off), n);
        if (r->bytes)
            buf_append(&rs->joined, r->bytes + (at - r->off), n);
        else
            memset(buf_extend(&rs->joined, n), 0, n);
        at += n;
    }
    return buf_slice(&rs->joined);
}

void cache__ranges_truncate(struct ranges *rs, uint64_t ino, uint64_t size)
{
    struct range *r = at_or_before(rs, ino, UINT64_MAX);
    for (; r && r->off >= size; r = at_or_before(rs, ino, UINT64_MAX)) range_free(rs, r);
    if (r && end_of(r) > size) r->length = size - r->off;
}

static void for_each_unused(struct ranges *rs, uint64_t ino, uint64_t off, uint64_t end,
                            void (*action)(struct ranges *rs, struct range *r))
{
    for (struct range *r; (r = at_or_after(rs, ino, off)) && end_of(r) <= end;) {
        off = end_of(r);
        if (!r->reused) action(rs, r);
    }
}

static void mark_passed(struct ranges *rs, struct range *r)
{
    list_remove(&r->lru);
    list_push_back(&rs->passed, &r->lru);
}

void cache__ranges_mark_passed(struct ranges *rs, uint64_t ino, uint64_t off, uint64_t end)
{
    for_each_unused(rs, ino, off, end, mark_passed);
}

void cache__ranges_drop_unused(struct ranges *rs, uint64_t ino, uint64_t off, uint64_t end)
{
    for_each_unused(rs, ino, off, end, range_free);
}

/* Earlier files go first. The latest one loses its newest ranges, because a second pass would evict a cached end before
 * it got there, whereas it reaches a cached start in time. */
static void trim_passed(struct ranges *rs, uint64_t limit)
{
    if (rs->bytes <= limit || list_empty(&rs->passed)) return;
    struct list *newest = rs->passed.prev;
    uint64_t latest = container_of(newest, struct range, lru)->ino;
    list_for_each_safe(link, next, &rs->passed)
    {
        struct range *r = container_of(link, struct range, lru);
        if (rs->bytes <= limit || r->ino == latest) break;
        range_free(rs, r);
    }
    while (rs->bytes > limit && newest != &rs->passed) {
        struct range *r = container_of(newest, struct range, lru);
        newest = newest->prev;
        range_free(rs, r);
    }
}

/* Fresh ranges may keep half of the limit, so that they have the time to be read and to prove useful. */
static bool evicts_reused(const struct ranges *rs, const struct range *oldest, uint64_t limit, uint64_t recent)
{
    return oldest->used < recent || rs->bytes - rs->reused_bytes <= limit / 2;
}

static void free_spares(struct ranges *rs, uint64_t kept)
{
    while (rs->nspares > kept) rs->blocks->free(rs->spares[--rs->nspares], CACHE_BLOCK);
    if (kept == 0) buf_free(&rs->joined);
}

void cache__ranges_trim(struct ranges *rs, uint64_t limit, uint64_t recent)
{
    trim_passed(rs, limit);
    struct list *fresh = rs->fresh.next;
    struct list *reused = rs->reused.next;
    while (rs->bytes > limit) {
        bool old = reused != &rs->reused && evicts_reused(rs, container_of(reused, struct range, lru), limit, recent);
        struct list **next = old ? &reused : &fresh;
        struct range *r = container_of(*next, struct range, lru);
        *next = r->lru.next;
        range_free(rs, r);
    }
    /* A full cache keeps one spare block, because its next fetch would allocate one again. */
    free_spares(rs, limit ? (limit - rs->bytes) / CACHE_BLOCK + 1 : 0);
}

void cache__ranges_keep_small(struct ranges *rs, uint64_t bytes)
{
    struct list *lists[] = {&rs->fresh, &rs->passed, &rs->reused};
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        list_for_each_safe(link, next, lists[i])
        {
            struct range *r = container_of(link, struct range, lru);
            if (r->off || r->capacity > bytes || !r->served) range_free(rs, r);
        }
    }
    free_spares(rs, 0);
}

void cache__ranges_init(struct ranges *rs, const struct cache_allocator *blocks)
{
    *rs = (struct ranges){.index = omap_new(), .blocks = blocks};
    list_init(&rs->fresh);
    list_init(&rs->passed);
    list_init(&rs->reused);
}

void cache__ranges_free(struct ranges *rs)
{
    cache__ranges_trim(rs, 0, 0);
    omap_free(rs->index);
}
