/* node_handover.c - moves the leadership away from a full disk, a witness, a clone, or a member with bad links, and
 * towards a lone writer (lone_writer.h). */
#include <inttypes.h>

#include "base/address.h"
#include "raft/handover.h"
#include "raft/node/lone_writer.h"
#include "raft/node/node_priv.h"
#include "raft/stream.h"

#define HAND_OVER_RETRY_NS (10 * NS_PER_S)
#define HEIR_LAG_ENTRIES   64u
#define FASTER_TICKS       2u
#define REACH_TICKS        5u /* The members notice a failure, and a return, some seconds apart. */
#define AMPLE_BYTES        (UINT64_C(1024) * MIB)

struct node_handover {
    uint64_t term, at;    /* of the last attempt */
    uint64_t ends_at;     /* of the last transfer, whoever asked for it */
    unsigned ticks;       /* consecutive ones at which another member had better links */
    uint64_t forced_term; /* If this node still leads in that term, it steps down. */
    struct backoff pause;
    struct lone_writer writer;
    struct timer sample;
    uint64_t sampled; /* the entry that the timer waits for, or 0 */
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

/* ---- following a lone writer ---- */

/* Returns the only member whose connection comes from the same address, or 0. A wrong guess only costs speed. */
static uint64_t member_at(const struct node *n, const char *origin)
{
    const struct slice host = address_host_part(origin);
    const struct peer *found = NULL;
    for (const struct peer *p = n->peers; p < n->peers + n->npeers; p++) {
        if (!p->used || !p->is_member || !p->in || !slice_eq(address_host_part(p->in->peer), host)) continue;
        if (found) return 0;
        found = p;
    }
    return found && link_channel_remote(found->link.channel) ? found->member.id : 0;
}

static bool has_worse_link(struct node *n, uint64_t heir, uint64_t to)
{
    return link_is_bad(links_state(n->links, heir, to)) && !link_is_bad(links_state(n->links, n->cfg.id, to));
}

static bool has_sound_disks(struct node *n, uint64_t member)
{
    const struct node_report *report = node_member_report(n, member);
    if (report->degraded || links_disk_is_slow(n->links, member, clock_now(n->clock))) return false;
    return report->free_bytes >= min_u64(n->report.free_bytes / 2, AMPLE_BYTES);
}

/* Returns the member's status if no other rule would take the leadership from it, and NULL otherwise. A member of the
 * previous release would neither keep a pin nor make the clients' pause short. */
static const struct raft_peer_status *fit_to_follow(struct node *n, const struct raft_status *status, uint64_t id)
{
    const struct raft_peer_status *heir = NULL;
    if (status->role != RAFT_LEADER || status->transferee || status->joint || tried_lately(n)) return NULL;
    if (log_level(n->log) < LEVEL_0_14) return NULL;
    for (const struct raft_peer_status *p = status->peers; p < status->peers + status->npeers; p++) {
        if (p->id == id)
            heir = p;
        else if (!p->recent || p->fenced || has_worse_link(n, id, p->id))
            return NULL;
    }
    if (!heir || heir->fenced || !can_relieve_witness(n, heir) || !has_sound_disks(n, id)) return NULL;
    return node__clones_exist(&node__peer(n, id)->clones, clock_now(n->clock)) ? NULL : heir;
}

static void on_sample(struct timer *timer)
{
    struct node *n = timer->arg;
    struct node_handover *h = n->handover;
    struct raft_status status;
    raft_status(n->core, &status);
    const struct raft_peer_status *heir = fit_to_follow(n, &status, h->writer.heir);
    lone_writer_sample(&h->writer, heir && min_u64(heir->match, n->commit) >= h->sampled);
    h->sampled = 0;
}

/* The move waits until nothing is in flight. The heir can then campaign at once, and no change has to be repeated. */
uint64_t node_note_writer(struct node *n, const char *origin)
{
    struct node_handover *h = n->handover;
    struct raft_status status;
    const uint64_t member = member_at(n, origin), last = log_last(n->log);
    lone_writer_count(&h->writer, member);
    if (!member || member != h->writer.heir || h->sampled) return 0;
    if (!lone_writer_passed(&h->writer)) {
        h->sampled = last + 1;
        clock_arm(n->clock, &h->sample, clock_now(n->clock) + LONE_PROMPT_NS);
        return 0;
    }
    raft_status(n->core, &status);
    const struct raft_peer_status *heir = fit_to_follow(n, &status, member);
    return heir && heir->match == last && n->applied == last ? member : 0;
}

void node_follow_writer(struct node *n)
{
    const uint64_t heir = lone_writer_move(&n->handover->writer, clock_now(n->clock));
    trace_info(n->trace,
               "node %" PRIu64 ": the machine of node %" PRIu64
               " makes nearly all changes; transferring leadership to it",
               n->cfg.id, heir);
    hand_over_to(n, heir);
}

bool node__handover_has_trial(const struct node *n) { return n->handover->writer.heir != 0; }

void node_pin(struct node *n, bool pinned) { lone_writer_pin(&n->handover->writer, n->cfg.id, pinned); }

bool node_is_pinned(const struct node *n) { return n->role == RAFT_LEADER && n->handover->writer.pinned; }

static void look_for_writer(struct node *n)
{
    struct lone_writer *w = &n->handover->writer;
    struct raft_status status;
    const uint64_t now = clock_now(n->clock);
    lone_writer_set_leader(w, n->leader, now);
    const uint64_t member = lone_writer_tick(w, now);
    if (!member || n->dead) return;
    raft_status(n->core, &status);
    if (fit_to_follow(n, &status, member)) lone_writer_begin_trial(w, member, now);
}

/* ---- lifetime ---- */

void node__handover_init(struct node *n)
{
    n->handover = xcalloc(1, sizeof *n->handover);
    n->handover->sample = (struct timer){.fire = on_sample, .arg = n};
}

void node__handover_free(struct node *n)
{
    clock_disarm(n->clock, &n->handover->sample);
    free(n->handover);
}

void node__handover_tick(struct node *n)
{
    look_for_writer(n);
    if (n->dead || n->role != RAFT_LEADER) {
        n->handover->ticks = 0;
        return;
    }
    if (log_room(n->log) == 0) node_hand_over(n);
    if (n->role == RAFT_LEADER && n->cfg.witness) hand_over_from_witness(n);
    if (n->role == RAFT_LEADER) hand_over_for_links(n);
}
