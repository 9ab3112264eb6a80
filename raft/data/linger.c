/* linger.c - see linger.h. */
#include "raft/data/data_priv.h"

#define LINGER_NS (5 * NS_PER_S)

struct lingering {
    uint64_t until;
    uint32_t off, end; /* They enclose all lingering ranges of the entry. */
};

static struct slice key_of(uint8_t key[ORDERED_MAX], uint64_t index)
{
    return slice_of(key, store_ordered(key, index));
}

static bool find(const struct node_data *nd, uint64_t index, struct lingering *out)
{
    uint8_t key[ORDERED_MAX];
    struct slice value;
    if (!nd->linger.entries || !omap_get(nd->linger.entries, key_of(key, index), &value)) return false;
    memcpy(out, value.p, sizeof *out);
    return true;
}

static void expire(struct timer *t)
{
    struct node_data *nd = t->arg;
    struct omap *before = omap_snapshot(nd->linger.entries);
    struct omap_iter it;
    for (omap_seek(&it, before, slice_of("", 1)); it.valid && !data__view(nd).stopped; omap_next(&it)) {
        struct lingering l;
        uint64_t index = 0;
        memcpy(&l, omap_iter_value(&it).p, sizeof l);
        load_ordered(omap_iter_key(&it), &index);
        if (l.until > clock_now(nd->clock)) continue;
        omap_del(nd->linger.entries, omap_iter_key(&it));
        log_live_add(nd->log, index, -1);
    }
    omap_free(before);
    if (omap_count(nd->linger.entries) && !data__view(nd).stopped)
        clock_arm(nd->clock, t, clock_now(nd->clock) + LINGER_NS);
    else
        data_state_replaced(nd);
}

void data_linger(struct node_data *nd, struct node_range range)
{
    uint8_t key[ORDERED_MAX];
    struct lingering l = {.off = UINT32_MAX};
    if (!log_has(nd->log, range.index, range.off, range.n)) return;
    if (!find(nd, range.index, &l)) log_live_add(nd->log, range.index, 1);
    l.until = clock_now(nd->clock) + LINGER_NS;
    l.off = (uint32_t)min_u64(l.off, range.off);
    l.end = (uint32_t)max_u64(l.end, range.off + range.n);
    if (!nd->linger.entries) {
        nd->linger = (struct linger){.timer = {.fire = expire, .arg = nd}, .entries = omap_new()};
        clock_arm(nd->clock, &nd->linger.timer, l.until);
    }
    omap_put(nd->linger.entries, key_of(key, range.index), slice_of(&l, sizeof l));
}

static void note_range(void *found, uint32_t off, uint32_t len) { *(bool *)found = true; }

bool data_linger_ranges(struct node_data *nd, uint64_t index, void (*emit)(void *ctx, uint32_t off, uint32_t len),
                        void *ctx)
{
    struct lingering l;
    bool live = false;
    if (!find(nd, index, &l)) return false;
    nd->sm->live_ranges(nd->sm->arg, index, note_range, &live);
    if (!live) emit(ctx, l.off, l.end - l.off);
    return !live;
}

void data_state_replaced(struct node_data *nd)
{
    clock_disarm(nd->clock, &nd->linger.timer);
    omap_free(nd->linger.entries);
    nd->linger.entries = NULL;
}
