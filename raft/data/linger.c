/* linger.c - see linger.h. */
#include "raft/node/node_priv.h"

#define LINGER_NS (5 * NS_PER_S)

struct lingering {
    uint64_t until;
    uint32_t off, end; /* They enclose all lingering ranges of the entry. */
};

static struct slice key_of(uint8_t key[ORDERED_MAX], uint64_t index)
{
    return slice_of(key, store_ordered(key, index));
}

static bool find(const struct node *n, uint64_t index, struct lingering *out)
{
    uint8_t key[ORDERED_MAX];
    struct slice value;
    if (!n->linger.entries || !omap_get(n->linger.entries, key_of(key, index), &value)) return false;
    memcpy(out, value.p, sizeof *out);
    return true;
}

static void expire(struct timer *t)
{
    struct node *n = t->arg;
    struct omap *before = omap_snapshot(n->linger.entries);
    struct omap_iter it;
    for (omap_seek(&it, before, slice_of("", 1)); it.valid && !n->dead; omap_next(&it)) {
        struct lingering l;
        uint64_t index = 0;
        memcpy(&l, omap_iter_value(&it).p, sizeof l);
        load_ordered(omap_iter_key(&it), &index);
        if (l.until > clock_now(n->clock)) continue;
        omap_del(n->linger.entries, omap_iter_key(&it));
        log_live_add(n->log, index, -1);
    }
    omap_free(before);
    if (omap_count(n->linger.entries) && !n->dead)
        clock_arm(n->clock, t, clock_now(n->clock) + LINGER_NS);
    else
        node__linger_forget(n);
}

void node_linger(struct node *n, struct node_range range)
{
    uint8_t key[ORDERED_MAX];
    struct lingering l = {.off = UINT32_MAX};
    if (!log_has(n->log, range.index, range.off, range.n)) return;
    if (!find(n, range.index, &l)) log_live_add(n->log, range.index, 1);
    l.until = clock_now(n->clock) + LINGER_NS;
    l.off = (uint32_t)min_u64(l.off, range.off);
    l.end = (uint32_t)max_u64(l.end, range.off + range.n);
    if (!n->linger.entries) {
        n->linger = (struct linger){.timer = {.fire = expire, .arg = n}, .entries = omap_new()};
        clock_arm(n->clock, &n->linger.timer, l.until);
    }
    omap_put(n->linger.entries, key_of(key, range.index), slice_of(&l, sizeof l));
}

static void note_range(void *found, uint32_t off, uint32_t len) { *(bool *)found = true; }

bool node__linger_ranges(struct node *n, uint64_t index, void (*emit)(void *ctx, uint32_t off, uint32_t len), void *ctx)
{
    struct lingering l;
    bool live = false;
    if (!find(n, index, &l)) return false;
    n->sm.live_ranges(n->sm.arg, index, note_range, &live);
    if (!live) emit(ctx, l.off, l.end - l.off);
    return !live;
}

void node__linger_forget(struct node *n)
{
    clock_disarm(n->clock, &n->linger.timer);
    omap_free(n->linger.entries);
    n->linger.entries = NULL;
}
