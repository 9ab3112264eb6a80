/* losses.c - see losses.h. */
#include "sim/check/losses.h"

#include <stdlib.h>

#include "sim/check/check_bands.h"
#include "sim/check/check_log.h"
#include "sim/check/remains.h"

static void add(struct ranges *set, struct node_range r) { data_ranges_push(set, r.index, r.off, r.n); }

static struct ranges live_ranges(struct sim_cluster *c) { return sim_bands_live(c, 1, sim_applied_last(c->checks)); }

bool sim_has_lost_data(struct sim_cluster *c)
{
    struct ranges live = live_ranges(c);
    bool found = false;
    for (size_t i = 0; i < live.n; i++) found |= sim_is_lost(c, live.v[i]);
    free(live.v);
    return found;
}

/* Opens the remains at their first use. */
static bool stores(const struct sim_server *s, struct sim_remains *remains, struct node_range r)
{
    if (!s->incarnation || sim_losses_of(s->cluster)->removed[s->at]) return false;
    if (!remains->world) sim_remains_open(remains, s);
    return sim_remains_have(remains, r, sim_applied_at(s->cluster->checks, r.index)->data->p);
}

struct ranges sim_stored_ranges(const struct sim_server *s)
{
    struct sim_remains remains = {0};
    struct ranges live = live_ranges(s->cluster), stored = {0};
    for (size_t i = 0; i < live.n; i++)
        if (stores(s, &remains, live.v[i])) add(&stored, live.v[i]);
    sim_remains_close(&remains);
    free(live.v);
    return stored;
}

void sim_record_fault(const struct sim_server *s, struct ranges before)
{
    struct ranges after = sim_stored_ranges(s);
    for (size_t i = 0; i < before.n; i++)
        if (!sim_overlaps(&after, before.v[i])) add(&sim_losses_of(s->cluster)->destroyed[s->at], before.v[i]);
    free(before.v);
    free(after.v);
    sim_review_losses(s->cluster);
}

void sim_record_repairs(const struct sim_server *s)
{
    struct ranges *destroyed = &sim_losses_of(s->cluster)->destroyed[s->at], left = {0};
    if (!destroyed->n) return;
    struct sim_remains remains = {0};
    struct ranges live = live_ranges(s->cluster);
    for (size_t i = 0; i < live.n; i++)
        if (sim_overlaps(destroyed, live.v[i]) && !stores(s, &remains, live.v[i])) add(&left, live.v[i]);
    sim_remains_close(&remains);
    free(live.v);
    free(destroyed->v);
    *destroyed = left;
}

static void review(struct sim_cluster *c, bool after_disaster)
{
    struct sim_remains remains[SIM_SERVERS_MAX] = {0};
    sim_losses_of(c)->needs_review = false;
    struct ranges live = live_ranges(c);
    for (size_t i = 0; i < live.n; i++) {
        const struct band_members keepers = sim_bands_keepers(c, live.v[i].index);
        const uint64_t *end = keepers.ids + keepers.n;
        bool lost = false;
        if (sim_is_lost(c, live.v[i])) continue;
        for (const uint64_t *id = keepers.ids; id < end; id++)
            lost |= sim_is_destroyed(&c->servers[*id - 1], live.v[i]) ||
                    (after_disaster && sim_losses_of(c)->removed[*id - 1]);
        for (const uint64_t *id = keepers.ids; id < end && lost; id++)
            lost = !stores(&c->servers[*id - 1], &remains[*id - 1], live.v[i]);
        if (lost) add(&sim_losses_of(c)->lost, live.v[i]);
    }
    for (unsigned i = 0; i < SIM_SERVERS_MAX; i++) sim_remains_close(&remains[i]);
    free(live.v);
}

void sim_review_losses(struct sim_cluster *c) { review(c, false); }

/* The numbers of the entries after a fork are used again. */
static void forget_discarded(const struct sim_cluster *c, struct ranges *set)
{
    for (size_t i = set->n; i-- > 0;)
        if (set->v[i].index > sim_applied_last(c->checks)) set->v[i] = set->v[--set->n];
}

void sim_record_disaster(struct sim_cluster *c, const struct band_members *survivors)
{
    forget_discarded(c, &sim_losses_of(c)->lost);
    for (unsigned i = 0; i < c->opt.n; i++) {
        sim_losses_of(c)->removed[i] |= c->servers[i].incarnation && !band_has(survivors, i + 1);
        forget_discarded(c, &sim_losses_of(c)->destroyed[i]);
    }
    review(c, true);
}
