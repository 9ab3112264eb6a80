/* lineage.c - see lineage.h. */
#include "raft/log/lineage.h"

#define RECORD_BYTES (LINEAGE_BYTES / LOG_FORMER_MAX)

void raft__lineage_add(struct lineage *l, struct former_cluster left)
{
    check(left.id && left.horizon);
    for (unsigned i = LOG_FORMER_MAX - 1; i > 0; i--)
        l->former[i] = (struct former_cluster){l->former[i - 1].id, min_u64(l->former[i - 1].horizon, left.horizon)};
    l->former[0] = left;
}

uint64_t raft__lineage_horizon(const struct lineage *l, uint64_t cluster)
{
    for (unsigned i = 0; i < LOG_FORMER_MAX; i++)
        if (l->former[i].id == cluster) return l->former[i].horizon;
    return 0;
}

uint64_t raft__lineage_segment_horizon(const struct lineage *l, uint64_t segment)
{
    uint64_t horizon = 0;
    for (unsigned i = 0; i < LOG_FORMER_MAX && segment < l->former[i].id; i++) horizon = l->former[i].horizon;
    return horizon;
}

void raft__lineage_put(uint8_t *to, const struct lineage *l)
{
    for (unsigned i = 0; i < LOG_FORMER_MAX; i++, to += RECORD_BYTES) {
        store_u64(to, l->former[i].id);
        store_u64(to + 8, l->former[i].horizon);
    }
}

struct lineage raft__lineage_get(const uint8_t *from)
{
    struct lineage l;
    for (unsigned i = 0; i < LOG_FORMER_MAX; i++, from += RECORD_BYTES)
        l.former[i] = (struct former_cluster){load_u64(from), load_u64(from + 8)};
    return l;
}
