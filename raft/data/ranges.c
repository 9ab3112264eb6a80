/* ranges.c - see ranges.h. */
#include "raft/data/ranges.h"

#include <stdlib.h>

#define FIRST_CAPACITY 256u

static void grow(struct ranges *rs)
{
    rs->cap = rs->cap ? rs->cap * 2 : FIRST_CAPACITY;
    rs->v = xrealloc(rs->v, rs->cap * sizeof *rs->v);
}

void data_ranges_push(struct ranges *rs, uint64_t index, uint32_t off, uint32_t len)
{
    if (rs->n == rs->cap) grow(rs);
    rs->v[rs->n++] = (struct node_range){index, off, len};
}

static int by_address(const void *a, const void *b)
{
    const struct node_range *x = a, *y = b;
    if (x->index != y->index) return x->index < y->index ? -1 : 1;
    return x->off < y->off ? -1 : x->off > y->off;
}

void data_ranges_join(struct ranges *rs)
{
    size_t kept = 0;
    if (rs->n) qsort(rs->v, rs->n, sizeof *rs->v, by_address);
    for (size_t i = 0; i < rs->n; i++) {
        struct node_range *last = kept ? &rs->v[kept - 1] : NULL, r = rs->v[i];
        if (last && last->index == r.index && last->off + last->n == r.off && last->n + r.n <= FETCH_BYTES_MAX)
            last->n += r.n;
        else
            rs->v[kept++] = r;
    }
    rs->n = kept;
}

void data_ranges_add(struct ranges *rs, uint64_t index, uint32_t off, uint32_t len)
{
    if (rs->n == rs->cap) {
        data_ranges_join(rs);
        if (rs->n >= rs->cap / 2) grow(rs);
    }
    data_ranges_push(rs, index, off, len);
}

void data_ranges_emit(struct ranges *rs, void (*emit)(void *ctx, uint32_t off, uint32_t len), void *ctx)
{
    if (rs->n > 1) qsort(rs->v, rs->n, sizeof *rs->v, by_address);
    for (size_t i = 0; i < rs->n;) {
        uint32_t off = rs->v[i].off, end = off + rs->v[i].n;
        while (++i < rs->n && rs->v[i].off < end) end = (uint32_t)max_u64(end, rs->v[i].off + rs->v[i].n);
        emit(ctx, off, end - off);
    }
}

uint64_t data_ranges_bytes(const struct ranges *rs)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < rs->n; i++) bytes += rs->v[i].n;
    return bytes;
}
