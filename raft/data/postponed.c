/* postponed.c - see postponed.h. */
#include "raft/data/data_priv.h"

#define RANGES_MAX 1024u /* Further ones are left to a scrub, which starts when these are repaired. */

static void wait_longer(struct node_data *nd)
{
    nd->postponed.backoff_ns = repair_backoff(nd->postponed.backoff_ns, false);
    clock_arm(nd->clock, &nd->postponed.timer, clock_now(nd->clock) + nd->postponed.backoff_ns);
}

static void repeat(struct timer *timer)
{
    struct node_data *nd = timer->arg;
    struct ranges *ranges = &nd->postponed.ranges;
    bool idle = repair_idle(nd->queue, REPAIR_COMPACTION);
    if (data__view(nd).stopped || (idle && !ranges->n)) {
        if (nd->postponed.overflowed) data_scrub(nd, 0);
        nd->postponed.overflowed = false;
        nd->postponed.backoff_ns = 0;
        return;
    }
    while (idle && ranges->n && !data__view(nd).receiving) {
        struct node_range r = ranges->v[--ranges->n];
        if (log_is_live(nd->log, (struct log_range){r.index, r.off, r.n}))
            repair_submit(nd->queue, (struct repair_request){.cause = REPAIR_COMPACTION, .range = r});
    }
    wait_longer(nd);
}

static bool has_keepers(const struct node_data *nd, uint64_t index)
{
    struct band b;
    return data__band_at(nd, index, &b) && b.keepers.n;
}

void data__repair_failed(struct node_data *nd, const struct repair_result *result)
{
    struct postponed *p = &nd->postponed;
    struct node_range range = result->part.range;
    data__holding_corrupt(nd, range);
    if (result->outcome == REPAIR_LOST || !result->part.corrupt || has_keepers(nd, range.index)) return;
    p->overflowed |= p->ranges.n == RANGES_MAX;
    if (p->ranges.n < RANGES_MAX && !data_ranges_cover(&p->ranges, range))
        data_ranges_push(&p->ranges, range.index, range.off, range.n);
    if (p->backoff_ns) return;
    p->timer.fire = repeat;
    p->timer.arg = nd;
    wait_longer(nd);
}

void data__postponed_free(struct node_data *nd)
{
    clock_disarm(nd->clock, &nd->postponed.timer);
    free(nd->postponed.ranges.v);
}
