/* node_handover.c - moves the leadership away from a full disk, a witness, a clone, or a member with bad links. */
#include <inttypes.h>

#include "raft/handover.h"
#include "raft/node/node_priv.h"
#include "raft/stream.h"

#define HAND_OVER_RETRY_NS (10 * NS_PER_S)
#define HEIR_LAG_ENTRIES   64u
#define FASTER_TICKS       2u
#define REACH_TICKS        5u /* The members notice a failure, and a return, some seconds apart. */

struct node_handover {
    uint64_t term, at;    /* of the last attempt */
    uint64_t ends_at;     /* of the last transfer, whoever asked for it */
    unsigned ticks;       /* consecutive ones at which another member had better links */
    uint64_t forced_term; /* If this node still leads in that term, it steps down. */
    struct backoff pause;
};

static const struct backoff_rule pause_rule = {10 * NS_PER_S, 600 * NS_PER_S, 60 * NS_PER_S};

void node_transfer(struct node *n, uint64_t to)
{
    struct raft_event ev = {.kind = RAFT_EV_TRANSFER, .now = clock_now(n->clock), .peer = to};
    n->handover->ends_at = ev.now + n->cfg.election_ms * NS_PER_MS;
    node__step(n, &ev);
    node_end_stream(n); /* No further entry will come, and the successor needs them all. */
}

bool node_awaits_heir(struct node *n)
{
    struct raft_status status;
    if (n->dead || clock_now(n->clock) >= n->handover->ends_at) return false;
    raft_status(n->core, &status);
    return status.transferee || !status.leader;
}

static bool tried_lately(const struct node *n)
{
    return n->handover->term == n->term && clock_now(n->clock) < n->handover->at + HAND_OVER_RETRY_NS;
}

static void hand_over_to(struct node *n, uint64_t heir)
{
    n->handover->term = n->term;
    n->handover->at = clock_now(n->clock);
    node_transfer(n, heir);
}

/* Of three members, one that is cut from another needs the log of the third for every commit. It is then no worse if
 * the third leads with a full disk, and only the third can read the data of both. */
static bool is_only_bridge(struct node *n, uint64_t member, uint64_t other)
{
    struct raft_status status;
    raft_status(n->core, &status);
    return status.npeers == 3 && links_compare(n->links, member, other) == LINKS_REACHES_MORE;
}

bool node_hand_over(struct node *n)
{
    struct raft_status status;
    uint64_t own = data_own_room(n->data);
    if (n->dead || n->role != RAFT_LEADER) return false;
    raft_status(n->core, &status);
    if (status.transferee) return true;
    if (tried_lately(n)) return false;
    /* The margin keeps disks that fill at the same rate from passing the leadership around. */
    uint64_t heir = raft_heir_with_room(n->core, 2 * own + n->cfg.log.segment_bytes / 2);
    if (!heir || is_only_bridge(n, n->cfg.id, heir)) return false;
    trace_warn(n->trace, "node %llu: the disk is nearly full; transferring leadership to node %llu",
               (unsigned long long)n->cfg.id, (unsigned long long)heir);
    hand_over_to(n, heir);
    return true;
}

static bool can_lead(const struct node *n, const struct raft_peer_status *peer)
{
    return peer->seat == RAFT_VOTING && peer->recent && peer->match + HEIR_LAG_ENTRIES >= n->commit;
}

static bool announces_other_address(const struct node *n)
{
    const struct raft_members *members = raft_members_now(n->core);
    const char *announced = node__hello_addr(n);
    int at = raft_members_find(members, n->cfg.id);
    return at >= 0 && announced[0] && strcmp(announced, members->m[at].addr) != 0;
}

/* The peers return to the recorded address only under another leader, which has all that this node has committed. */
void node__handover_from_clone(struct node *n, uint64_t challenger)
{
    struct raft_status status;
    if (n->role != RAFT_LEADER || !announces_other_address(n)) return;
    raft_status(n->core, &status);
    if (status.transferee || status.joint || tried_lately(n)) return;
    for (const struct raft_peer_status *p = status.peers; p < status.peers + status.npeers; p++) {
        if (p->id != challenger || !can_lead(n, p)) continue;
        trace_warn(n->trace, "node %" PRIu64 ": this node may be a clone; transferring leadership to node %" PRIu64,
                   n->cfg.id, challenger);
        hand_over_to(n, challenger);
    }
}

/* A member with a full disk or worse links would hand the leadership back. */
static bool can_relieve_witness(struct node *n, const struct raft_peer_status *peer)
{
    const struct node_report *report = node_member_report(n, peer->id);
    if (peer->late || links_compare(n->links, n->cfg.id, peer->id)) return false;
    return can_lead(n, peer) && report && !report->witness && report->complete && report->free_bytes;
}

/* A witness has to fetch all data that is read from it, so it leads only until a storage member has caught up. */
static void hand_over_from_witness(struct node *n)
{
    struct raft_status status;
    const struct raft_peer_status *heir = NULL;
    raft_status(n->core, &status);
    if (status.transferee || status.joint || tried_lately(n)) return;
    for (const struct raft_peer_status *p = status.peers; p < status.peers + status.npeers; p++)
        if (can_relieve_witness(n, p) && (!heir || p->match > heir->match)) heir = p;
    if (!heir) return;
    trace_info(n->trace, "node %llu: this node is a witness; transferring leadership to node %llu",
               (unsigned long long)n->cfg.id, (unsigned long long)heir->id);
    hand_over_to(n, heir->id);
}

/* A witness qualifies only if it alone connects the storage members. It may be full if that already stops the writes,
 * because its data can settle only while it leads. */
static enum links_advantage advantage_of(struct node *n, const struct raft_peer_status *peer)
{
    const struct node_report *report = node_member_report(n, peer->id);
    if (peer->seat != RAFT_VOTING || peer->fenced || !report) return LINKS_NO_ADVANTAGE;
    if (!report->witness && !report->blocked && is_only_bridge(n, peer->id, n->cfg.id)) return LINKS_REACHES_MORE;
    if (!report->free_bytes && !(report->witness && !node_gross_room(n))) return LINKS_NO_ADVANTAGE;
    enum links_advantage advantage = links_compare(n->links, peer->id, n->cfg.id);
    return report->witness && advantage == LINKS_FASTER ? LINKS_NO_ADVANTAGE : advantage;
}

static const struct raft_peer_status *best_connected(struct node *n, const struct raft_status *status)
{
    const struct raft_peer_status *best = NULL;
    for (const struct raft_peer_status *p = status->peers; p < status->peers + status->npeers; p++) {
        if (!advantage_of(n, p) || (best && links_compare(n->links, best->id, p->id))) continue;
        if (!best || links_compare(n->links, p->id, best->id) || can_relieve_witness(n, p)) best = p;
    }
    return best;
}

/* New connections replace those in which entries are queued, or the followers would keep hearing this leader. */
static void step_aside(struct node *n)
{
    struct raft_event ev = {.kind = RAFT_EV_TRANSFER, .now = clock_now(n->clock), .ok = true};
    trace_warn(n->trace, "node %" PRIu64 ": the transfer takes too long; stepping down", n->cfg.id);
    node__step(n, &ev);
    for (struct peer *p = n->peers; p < n->peers + n->npeers; p++)
        if (p->up) conn_close(p->out);
}

static void hand_over_for_links(struct node *n)
{
    struct node_handover *h = n->handover;
    struct raft_status status;
    uint64_t now = clock_now(n->clock);
    raft_status(n->core, &status);
    const struct raft_peer_status *heir = status.joint ? NULL : best_connected(n, &status);
    h->ticks = heir ? h->ticks + 1 : 0;
    if (!heir) h->forced_term = 0;
    if (!heir || status.transferee) return;
    bool faster = advantage_of(n, heir) == LINKS_FASTER;
    if (h->forced_term == n->term) {
        step_aside(n);
    } else if (h->ticks >= (faster ? FASTER_TICKS : REACH_TICKS) && !backoff_active(&h->pause, now)) {
        trace_warn(n->trace, "node %" PRIu64 ": node %" PRIu64 " %s; transferring leadership to it", n->cfg.id,
                   heir->id, faster ? "has better links" : "reaches more members");
        backoff_fail(&h->pause, &pause_rule, now);
        h->forced_term = n->term;
        hand_over_to(n, heir->id);
    }
}

void node__handover_init(struct node *n) { n->handover = xcalloc(1, sizeof *n->handover); }

void node__handover_free(struct node *n) { free(n->handover); }

void node__handover_tick(struct node *n)
{
    if (n->dead || n->role != RAFT_LEADER) {
        n->handover->ticks = 0;
        return;
    }
    if (log_room(n->log) == 0) node_hand_over(n);
    if (n->role == RAFT_LEADER && n->cfg.witness) hand_over_from_witness(n);
    if (n->role == RAFT_LEADER) hand_over_for_links(n);
}
