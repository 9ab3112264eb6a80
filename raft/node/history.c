/* history.c - see history.h. */
#include "raft/node/history.h"

void history_add(struct history *h, uint64_t index, uint64_t term)
{
    if (h->n && h->runs[h->n - 1].term == term) return;
    if (h->n == HISTORY_TERMS) memmove(h->runs, h->runs + 1, --h->n * sizeof *h->runs);
    h->runs[h->n++] = (struct raft_run){index, term};
}

uint64_t history_term_at(const struct history *h, uint64_t index)
{
    uint32_t after = h->n;
    while (after && h->runs[after - 1].first > index) after--;
    return after ? h->runs[after - 1].term : 0;
}

void history_encode(const struct history *h, struct buf *out)
{
    put_u32(out, h->n);
    for (const struct raft_run *run = h->runs; run < h->runs + h->n; run++) {
        put_u64(out, run->first);
        put_u64(out, run->term);
    }
}

void history_decode(struct reader *in, struct history *out)
{
    uint32_t count = get_u32(in);
    in->bad |= count > HISTORY_TERMS;
    for (out->n = 0; out->n < count && !in->bad; out->n++) {
        out->runs[out->n].first = get_u64(in);
        out->runs[out->n].term = get_u64(in);
    }
}
