/* relay_pace.c - keeps stalled and slow followers out of the chain.
 *
 * A hop may take twice the expected time of a transfer. What it takes beyond that accumulates, and at half an election
 * timeout the hop is overdue. The link table then excludes that follower for a while, and it gets its
 * entries directly. The follower before it may be the cause, so that one moves towards the end of the chain.
 *
 * The first follower has no predecessor to compare it with: when it is late, the leader's own link may be slow. The
 * leader therefore starts a race, in which it also sends the transfer to the second follower. If that is much faster,
 * the first follower is excluded. Otherwise the race has measured the leader's link, and sets the expected time. */
#include "raft/node/node_priv.h"

#define SLOWER_BY      3u /* Two TCP connections that share a link can differ by a factor of two. */
#define SHARED_BY      3u /* A follower forwards pieces after the stages that it has already queued. */
#define RACE_CHECK_NS  (1 * NS_PER_S)
#define RACE_EVERY_NS  (20 * NS_PER_S) /* of transfer time, in case the first measurement was too slow */
#define RACE_EVERY_MIB 64u             /* A race sends a transfer twice, which must stay rare on a slow link too. */
#define LAST_NS        (30 * NS_PER_S) /* for which a suspect stays at the end of the chain */
#define AVERAGE_OVER   8u
#define PACED_OVER     4u
#define PACED_MARGIN   10u
#define ANSWER_NS      (5 * NS_PER_MS)
#define PACED_BYTES    ((size_t)512 * KIB) /* The time of a smaller transfer says little about the link. */

uint64_t relay__patience(const struct node *n) { return n->cfg.election_ms * NS_PER_MS / 2; }

uint64_t relay__expected_ns(const struct relay *r, size_t bytes) { return r->mib_ns / KIB * bytes / KIB; }

static uint64_t per_mib(const struct relay_transfer *t, uint64_t ns) { return ns * KIB / t->data.n * KIB; }

static uint64_t allowed_ns(const struct node *n, const struct relay_transfer *t, unsigned hop)
{
    unsigned shares = hop && clock_now(n->clock) < n->relay.shared_until ? SHARED_BY : 1;
    uint64_t allowed = 2 * (shares * relay__expected_ns(&n->relay, t->data.n) + t->hops[hop].peer->relay.round_trip);
    /* During a race the estimate is missing or in doubt, so a later hop may take as long as the first. */
    return hop && t->race.started ? max_u64(allowed, t->first_ns) : allowed;
}

/* When the hop had nothing else to wait for. */
static uint64_t hop_start(const struct relay_transfer *t, unsigned hop)
{
    return max_u64(hop ? t->hops[hop - 1].done_at : t->started, t->hops[hop].peer->relay.done_at);
}

static void add_delay(uint64_t *delay, uint64_t took, uint64_t allowed)
{
    *delay += took;
    *delay -= min_u64(*delay, allowed);
}

/* A little faster than the measured time, which includes the time that the follower takes to answer. */
static uint64_t send_mib_ns(const struct relay *r)
{
    uint64_t mib_ns = r->paced_mib_ns - r->paced_mib_ns / PACED_MARGIN;
    return mib_ns - min_u64(mib_ns, ANSWER_NS);
}

/* TCP alone would fill the queue of the leader's link, and every small commit would wait in that queue twice. */
uint64_t relay__send_rate(const struct relay *r) { return send_mib_ns(r) ? NS_PER_S * MIB / send_mib_ns(r) : 0; }

/* The estimate errs on the fast side, so that a process that has stalled does not slow down later transfers. */
static void measure_link(struct relay *r, const struct relay_transfer *t, uint64_t took)
{
    if (t->data.n < PACED_BYTES || t->race.started) return;
    uint64_t sample = per_mib(t, took - min_u64(took, t->hops[0].peer->relay.round_trip));
    uint64_t old = r->paced_mib_ns;
    if (!old)
        r->paced_mib_ns = sample / 2;
    else if (sample < (old + send_mib_ns(r)) / 2) /* The rate was the limit, and not the link. */
        r->paced_mib_ns = old - old / PACED_OVER;
    else
        r->paced_mib_ns = (old * (PACED_OVER - 1) + min_u64(sample, old + old / 2)) / PACED_OVER;
}

/* The race ended at `now`, or earlier if the second follower won. */
static void calibrate(struct node *n, const struct relay_transfer *t, uint64_t now)
{
    struct relay *r = &n->relay;
    uint64_t second = t->hops[1].done_at;
    uint64_t took = second > t->race.started ? second - t->race.started : now - hop_start(t, 0);
    r->mib_ns = r->best_mib_ns = per_mib(t, took);
    r->delay = r->busy_ns = 0;
    for (unsigned i = 1; i < t->nhops; i++) t->hops[i].peer->relay.delay = 0;
}

static void first_hop_done(struct node *n, const struct relay_transfer *t, uint64_t took, uint64_t now)
{
    struct relay *r = &n->relay;
    measure_link(r, t, took);
    if (t->alone) return;
    if (t->race.fair) {
        calibrate(n, t, now);
        return;
    }
    add_delay(&r->delay, took, allowed_ns(n, t, 0));
    r->mib_ns = min_u64(r->best_mib_ns, (r->mib_ns * (AVERAGE_OVER - 1) + per_mib(t, took)) / AVERAGE_OVER);
    r->busy_ns += took;
    if (r->busy_ns >= max_u64(RACE_EVERY_NS, RACE_EVERY_MIB * r->mib_ns))
        r->delay = max_u64(r->delay, relay__patience(n));
}

void relay__pace_done(struct node *n, struct relay_transfer *t, unsigned hop, uint64_t now)
{
    struct relay_peer *p = &t->hops[hop].peer->relay;
    uint64_t took = now - hop_start(t, hop);
    if (hop == 0) t->first_ns = took;
    if (hop == 0)
        first_hop_done(n, t, took, now);
    else if (n->relay.mib_ns)
        add_delay(&p->delay, t->hops[hop - 1].done_at ? took : 0, allowed_ns(n, t, hop));
    p->done_at = t->hops[hop].done_at = now;
}

static uint64_t due_at(const struct node *n, const struct relay_transfer *t, unsigned hop)
{
    if (t->alone) return max_u64(t->race.check_at, hop_start(t, 0) + 2 * relay__patience(n));
    if (hop == 0 && t->race.started) {
        uint64_t second = t->hops[1].done_at, slack = relay__patience(n) / 50;
        return second ? t->race.started + SLOWER_BY * (second - t->race.started) + slack : t->race.check_at;
    }
    uint64_t delay = hop ? t->hops[hop].peer->relay.delay : n->relay.delay;
    if (delay >= relay__patience(n)) return 0;
    return hop_start(t, hop) + allowed_ns(n, t, hop) + relay__patience(n) - delay;
}

static void exclude(struct node *n, const struct relay_transfer *t, unsigned hop, uint64_t now)
{
    struct peer *p = t->hops[hop].peer;
    uint64_t pause = links_penalize(n->links, p->member.id, LINKS_RELAY, now);
    p->relay.delay = 0;
    t->hops[hop ? hop - 1 : 0].peer->relay.last_until = now + pause + LAST_NS;
    n->relay.exclusions++;
    n->relay.paced_mib_ns = 0;
    trace_info(n->trace, "node %llu: relayed data is slow to reach member %llu; sending to it directly for %llu ms",
               (unsigned long long)n->cfg.id, (unsigned long long)p->member.id,
               (unsigned long long)(pause / NS_PER_MS));
    if (hop == 0) node__relay_disconnect(p, false); /* discards the queued pieces */
    node__relay_bypass(p);
}

/* Changes while pieces arrive at either follower of the race, and is 0 if none are in flight. */
static uint64_t race_flow(const struct relay_transfer *t)
{
    uint64_t flow = 0;
    for (unsigned i = 0; i < (t->alone ? 1 : 2); i++)
        if (t->hops[i].state == HOP_PENDING) flow += relay__flow(t->hops[i].peer);
    return flow;
}

/* Starts or extends a race. Returns false if the first follower has lost it, or if nothing moves. */
static bool race(struct node *n, struct relay_transfer *t, uint64_t now)
{
    if (!t->alone && t->hops[1].state != HOP_PENDING) {
        if (t->race.started && t->hops[1].done_at) calibrate(n, t, now);
        return false;
    }
    if (!t->alone && !t->race.started) {
        t->race.started = now;
        /* Such a race starts in the same turn as the first hop, however long a busy process takes for that turn. */
        t->race.fair = n->relay.delay >= relay__patience(n);
        relay__send(n, t, 1);
    } else if (!race_flow(t) || race_flow(t) == t->race.flow) {
        return false;
    }
    t->race.flow = race_flow(t);
    t->race.check_at = now + (t->alone ? 2 * relay__patience(n) : RACE_CHECK_NS);
    return true;
}

void relay__pace_check(struct node *n)
{
    uint64_t now = clock_now(n->clock), next = UINT64_MAX;
    uint32_t waited_for = 0; /* one bit per peer; its later transfers are queued after the first */
    if (n->dead) return;
    for (uint64_t id = n->relay.first; id < n->relay.next; id++) {
        struct relay_transfer *t = relay__at(&n->relay, id);
        unsigned hop = relay__first_pending(t);
        if (hop == t->nhops) continue;
        uint32_t bit = 1U << (t->hops[hop].peer - n->peers);
        if (waited_for & bit) continue;
        waited_for |= bit;
        if (now >= due_at(n, t, hop) && (hop > 0 || !race(n, t, now)))
            exclude(n, t, hop, now);
        else
            next = min_u64(next, due_at(n, t, hop));
    }
    if (next == UINT64_MAX)
        clock_disarm(n->clock, &n->relay.deadline);
    else
        clock_arm(n->clock, &n->relay.deadline, next);
}
