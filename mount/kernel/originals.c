/* originals.c - see originals.h. */
#include "mount/kernel/originals.h"

#define GROUP_BLOCKS 64U
#define GROUP_BYTES  ((uint64_t)GROUP_BLOCKS * ORIGINAL_BYTES)

struct block {
    uint64_t generation;
    uint8_t bytes[ORIGINAL_BYTES];
};

/* Returns the value, which may be unaligned in memory, or NULL. */
static const uint8_t *get(const struct omap *map, uint64_t number)
{
    uint8_t key[sizeof number];
    struct slice value;
    store_be64(key, number);
    return map && omap_get(map, slice_of(key, sizeof key), &value) ? value.p : NULL;
}

static void put(struct omap **map, uint64_t number, struct slice value)
{
    uint8_t key[sizeof number];
    store_be64(key, number);
    if (!*map) *map = omap_new();
    omap_put(*map, slice_of(key, sizeof key), value);
}

static const uint8_t *find(const struct originals *o, uint64_t off) { return get(o->blocks, off / ORIGINAL_BYTES); }

static uint32_t stored_sum(const struct originals *o, uint64_t off)
{
    const uint8_t *sums = get(o->sums, off / GROUP_BYTES);
    return sums ? load_u32(sums + off / ORIGINAL_BYTES % GROUP_BLOCKS * sizeof(uint32_t)) : 0;
}

/* Returns the part of `data` that is in the block at the offset `from` within it. */
static struct slice block_of(struct slice data, uint64_t from)
{
    return from < data.n ? slice_sub(data, from, min_u64(ORIGINAL_BYTES, data.n - from)) : slice_str("");
}

static uint32_t sum_of(struct slice block)
{
    static const uint8_t zeros[ORIGINAL_BYTES];
    const uint32_t sum = crc32c(crc32c(0, block.p, block.n), zeros, ORIGINAL_BYTES - block.n);
    return sum ? sum : 1;
}

static void store_sum(struct originals *o, uint64_t off, struct slice block)
{
    uint8_t sums[GROUP_BLOCKS * sizeof(uint32_t)] = {0};
    const uint8_t *old = get(o->sums, off / GROUP_BYTES);
    if (old) memcpy(sums, old, sizeof sums);
    store_u32(sums + off / ORIGINAL_BYTES % GROUP_BLOCKS * sizeof(uint32_t), sum_of(block));
    put(&o->sums, off / GROUP_BYTES, slice_of(sums, sizeof sums));
}

static struct slice bytes_at(const struct omap_iter *it)
{
    return slice_sub(omap_iter_value(it), offsetof(struct block, bytes), ORIGINAL_BYTES);
}

void originals__free(struct originals *o)
{
    omap_free(o->blocks);
    omap_free(o->sums);
    o->blocks = o->sums = NULL;
}

uint64_t originals__bytes(const struct originals *o)
{
    return o->blocks ? omap_count(o->blocks) * sizeof(struct block) : 0;
}

static void store(struct originals *o, struct byte_range range, struct slice data, bool creates)
{
    check(data.n <= range.end - range.off);
    for (uint64_t at = range.off, end; at < range.end; at = end) {
        end = min_u64(originals__block_end(at), range.end);
        struct block block = {.generation = o->generation};
        if (!creates || end - at < ORIGINAL_BYTES) {
            const uint8_t *old = find(o, at);
            if (!old) continue;
            memcpy(&block, old, sizeof block);
            memset(block.bytes + at % ORIGINAL_BYTES, 0, end - at);
        }
        const uint64_t from = at - range.off;
        if (from < data.n) memcpy(block.bytes + at % ORIGINAL_BYTES, data.p + from, min_u64(end - at, data.n - from));
        put(&o->blocks, at / ORIGINAL_BYTES, slice_of(&block, sizeof block));
    }
}

void originals__load(struct originals *o, struct byte_range range, struct slice data) { store(o, range, data, true); }

void originals__update(struct originals *o, uint64_t off, struct slice data)
{
    store(o, (struct byte_range){off, off + data.n}, data, false);
    for (uint64_t at = off; off % ORIGINAL_BYTES == 0 && at < off + data.n; at += ORIGINAL_BYTES)
        if (stored_sum(o, at)) store_sum(o, at, block_of(data, at - off));
}

void originals__condense(struct originals *o, struct byte_range range, struct slice data)
{
    originals__begin_drop(o);
    originals__end_drop(o);
    const uint64_t first = range.off ? originals__block_end(range.off - 1) : 0;
    for (uint64_t at = first; at + ORIGINAL_BYTES <= range.end; at += ORIGINAL_BYTES)
        store_sum(o, at, block_of(data, at - range.off));
}

enum original_kind originals__kind(const struct originals *o, struct byte_range range)
{
    enum original_kind kind = ORIGINAL_KEPT;
    for (uint64_t at = range.off; at < range.end && kind != ORIGINAL_SUMMED; at = originals__block_end(at))
        if (!find(o, at)) kind = stored_sum(o, at) ? ORIGINAL_SUMMED : ORIGINAL_UNKNOWN;
    return kind;
}

void originals__recognize(struct originals *o, uint64_t off, struct slice data)
{
    for (uint64_t at = off; off % ORIGINAL_BYTES == 0 && at < off + data.n; at += ORIGINAL_BYTES)
        if (!find(o, at) && stored_sum(o, at) == sum_of(block_of(data, at - off)))
            originals__load(o, (struct byte_range){at, at + ORIGINAL_BYTES}, block_of(data, at - off));
}

/* Returns the end of the run at range.off in which every byte is changed, or every byte unchanged. */
static uint64_t skip(const struct originals *o, uint64_t off, struct slice data, struct byte_range range, bool changed)
{
    uint64_t at = range.off;
    while (at < range.end) {
        const uint8_t *block = find(o, at);
        const uint64_t end = min_u64(originals__block_end(at), range.end);
        if (!block && !changed) return at;
        if (!block) at = end;
        for (; at < end; at++)
            if ((block[offsetof(struct block, bytes) + at % ORIGINAL_BYTES] != data.p[at - off]) != changed) return at;
    }
    return at;
}

struct byte_range originals__next_changed(const struct originals *o, uint64_t off, struct slice data,
                                          struct byte_range range)
{
    check(off <= range.off && range.off <= range.end && range.end <= off + data.n);
    range.off = skip(o, off, data, range, false);
    return (struct byte_range){range.off, skip(o, off, data, range, true)};
}

void originals__begin_drop(struct originals *o) { o->generation++; }

void originals__end_drop(struct originals *o)
{
    struct omap *old = o->blocks;
    struct omap_iter it;
    if (!old) return;
    o->blocks = NULL;
    for (omap_seek(&it, old, slice_str("")); it.valid; omap_next(&it))
        if (load_u64(omap_iter_value(&it).p) == o->generation)
            put(&o->blocks, load_be64(omap_iter_key(&it).p), omap_iter_value(&it));
        else
            store_sum(o, load_be64(omap_iter_key(&it).p) * ORIGINAL_BYTES, bytes_at(&it));
    omap_free(old);
}

void originals__save(const struct originals *o, struct buf *out)
{
    struct omap_iter it;
    put_u64(out, o->blocks ? omap_count(o->blocks) : 0);
    if (!o->blocks) return;
    for (omap_seek(&it, o->blocks, slice_str("")); it.valid; omap_next(&it)) {
        put_u64(out, load_be64(omap_iter_key(&it).p) * ORIGINAL_BYTES);
        put_bytes(out, bytes_at(&it));
    }
}

void originals__restore(struct originals *o, struct reader *in)
{
    for (uint64_t count = get_u64(in); count > 0 && !in->bad; count--) {
        const uint64_t off = get_u64(in);
        const struct slice bytes = get_bytes(in, ORIGINAL_BYTES);
        in->bad |= off % ORIGINAL_BYTES || off > INT64_MAX;
        if (!in->bad) originals__load(o, (struct byte_range){off, off + ORIGINAL_BYTES}, bytes);
    }
}
