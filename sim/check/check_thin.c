/* check_thin.c - see check_thin.h. */
#include "sim/check/check_thin.h"

#include <inttypes.h>

#include "raft/data/data_priv.h"
#include "raft/node/node_priv.h"
#include "sim/check/check_bands.h"
#include "sim/check/check_log.h"
#include "sim/check/losses.h"
#include "sim/check/remains.h"

static bool would_recover(const struct sim_server *s, const struct ranges *ranges, struct slice command)
{
    struct sim_remains remains;
    bool intact = true;
    sim_remains_open(&remains, s);
    for (const struct node_range *r = ranges->v; intact && r < ranges->v + ranges->n; r++)
        intact = sim_remains_have(&remains, *r, command.p) || sim_is_destroyed(s, *r) || sim_is_lost(s->cluster, *r);
    sim_remains_close(&remains);
    return intact;
}

static void check_majorities(struct sim_cluster *c, const struct raft_members *members, const struct ranges *ranges,
                             struct slice command)
{
    unsigned voters = 0, lacking = 0, examined = 0;
    for (uint32_t i = 0; i < members->n; i++) voters += members->seat[i] == RAFT_VOTING;
    for (uint32_t i = 0; i < members->n && lacking + (voters - examined) > voters / 2; i++) {
        const struct sim_server *s = &c->servers[members->m[i].id - 1];
        if (members->seat[i] != RAFT_VOTING) continue;
        examined++;
        lacking += !s->suspect && !s->lost && !would_recover(s, ranges, command);
    }
    if (lacking > voters / 2)
        sim_fail(c, "entry %" PRIu64 " travels thin, but after a power cut %u of %u voters would lack its data",
                 ranges->v[0].index, lacking, voters);
}

void sim_check_thin_append(struct sim_cluster *c, uint64_t index, struct slice command)
{
    struct ranges ranges = {0};
    if (c->opt.trusts_claims || c->opt.loses_bands || sim_leader(c) < 0) return;
    if (index > sim_applied_last(c->checks))
        data_ranges_push(&ranges, index, 0, (uint32_t)command.n);
    else
        ranges = sim_bands_unsettled(c, index);
    if (ranges.n) check_majorities(c, raft_members_now(c->servers[sim_leader(c)].node->core), &ranges, command);
    free(ranges.v);
}

void sim_check_thin_filled(const struct sim_server *s, uint64_t index)
{
    const struct node *n = s->node;
    if (n->applied < index)
        sim_fail(s->cluster, "server %u is filled before it has applied the thin entry %" PRIu64, s->at + 1, index);
    if (n->in.active || (n->data->refill.last.lost_bytes && !sim_losses_of(s->cluster)->is_complete) || s->suspect ||
        s->cluster->opt.trusts_claims)
        return;
    struct ranges live = sim_bands_unsettled(s->cluster, index);
    for (size_t i = 0; i < live.n; i++)
        if (!log_has(n->log, index, live.v[i].off, live.v[i].n) && !sim_is_lost(s->cluster, live.v[i]))
            sim_fail(s->cluster, "server %u is filled, but lacks data of the thin entry %" PRIu64, s->at + 1, index);
    free(live.v);
}

void sim_check_thin_recovered(const struct sim_server *s)
{
    const struct log *log = s->node->log;
    for (uint64_t index = log_sure(log) + 1; index <= log_last(log) && !s->node->damaged; index++)
        if (log_is_thin(log, index))
            sim_fail(s->cluster, "server %u has forgotten that its thin entry %" PRIu64 " is committed", s->at + 1,
                     index);
}
