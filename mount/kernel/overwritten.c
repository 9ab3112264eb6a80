/* overwritten.c - see overwritten.h. */
#include "mount/kernel/overwritten.h"

#include <stdlib.h>

void overwritten__free(struct overwritten *o)
{
    free(o->list);
    *o = (struct overwritten){.serial = o->serial};
}

static void insert(struct overwritten *o, uint32_t at, struct overwrite item)
{
    o->list = xrealloc(o->list, (o->count + 1) * sizeof *o->list);
    memmove(o->list + at + 1, o->list + at, (o->count - at) * sizeof *o->list);
    o->list[at] = item;
    o->count++;
}

static void erase(struct overwritten *o, uint32_t at, uint32_t count)
{
    o->count -= count;
    memmove(o->list + at, o->list + at + count, (o->count - at) * sizeof *o->list);
}

void overwritten__loaded(struct overwritten *o, struct byte_range range)
{
    for (uint32_t i = o->count; i-- > 0;) {
        struct overwrite old = o->list[i];
        if (!byte_ranges_overlap(old.range, range)) continue;
        erase(o, i, 1);
        if (range.end < old.range.end) insert(o, i, (struct overwrite){{range.end, old.range.end}, old.serial});
        if (old.range.off < range.off) insert(o, i, (struct overwrite){{old.range.off, range.off}, old.serial});
    }
}

void overwritten__add(struct overwritten *o, struct byte_range range)
{
    if (range.off >= range.end) return;
    overwritten__loaded(o, range);
    if (o->count >= OVERWRITTEN_MAX) erase(o, 0, o->count - OVERWRITTEN_MAX + 1);
    insert(o, o->count, (struct overwrite){range, ++o->serial});
}

bool overwritten__since(const struct overwritten *o, struct byte_range range, uint64_t serial)
{
    for (uint32_t i = o->count; i-- > 0 && o->list[i].serial > serial;)
        if (byte_ranges_overlap(o->list[i].range, range)) return true;
    return false;
}

/* Returns the lowest part of the range that is overwritten, or the empty range at its end. */
static struct byte_range first_overlap(const struct overwritten *o, struct byte_range range)
{
    struct byte_range first = {range.end, range.end};
    for (uint32_t i = 0; i < o->count; i++) {
        struct byte_range candidate = o->list[i].range;
        if (byte_ranges_overlap(candidate, range) && candidate.off < first.off) first = candidate;
    }
    return (struct byte_range){max_u64(first.off, range.off), min_u64(first.end, range.end)};
}

struct byte_range overwritten__next_intact(const struct overwritten *o, struct byte_range range)
{
    while (range.off < range.end) {
        struct byte_range skipped = first_overlap(o, range);
        if (skipped.off > range.off) return (struct byte_range){range.off, skipped.off};
        range.off = skipped.end;
    }
    return range;
}
