/* thrift.c - see thrift.h. */
#include "raft/core/thinning.h"
#include "raft/node/node_priv.h"
#include "raft/stream.h"

#define ENTRY_BYTES_MAX ((uint64_t)32 * KIB)  /* Larger writes cost by their size, so collecting them saves little. */
#define HELD_BYTES_MAX  ((uint64_t)128 * KIB) /* A link of 1 Gbit/s carries this in a millisecond. */
#define HELD_MAX        48u /* A follower that lacks more than 64 entries is not chosen as a successor. */

struct thrift {
    struct raft_msg held; /* an APPEND that stands for all collected ones, unless `n` is 0 */
    uint64_t held_bytes, held_since;
    struct timer timer;
    uint64_t entry_at;        /* when the leader last had a small entry for the follower */
    uint64_t acked, acked_at; /* the last index that it has acknowledged, and when it first did */
};

static uint64_t batch_ns(const struct node *n) { return n->cfg.heartbeat_ms * NS_PER_MS / 4; }

/* A batch that is large for a segment would leave much of the segment's end unused. */
static uint64_t batch_bytes(const struct node *n) { return min_u64(HELD_BYTES_MAX, n->cfg.log.segment_bytes / 32); }

static void on_timer(struct timer *timer) { node__thrift_release(timer->arg); }

void node__thrift_init(struct peer *p)
{
    p->thrift = xmalloc(sizeof *p->thrift);
    *p->thrift = (struct thrift){.timer = {.fire = on_timer, .arg = p}};
}

void node__thrift_free(struct peer *p)
{
    node__thrift_discard(p);
    free(p->thrift);
    p->thrift = NULL;
}

void node__thrift_discard(struct peer *p)
{
    clock_disarm(p->node->clock, &p->thrift->timer);
    p->thrift->held.n = 0;
    p->thrift->held_bytes = 0;
}

/* A leader never truncates its log, so the entries are unchanged while it leads in the same term. */
void node__thrift_release(struct peer *p)
{
    const struct node *n = p->node;
    struct raft_msg held = p->thrift->held;
    node__thrift_discard(p);
    if (held.n && !n->dead && n->role == RAFT_LEADER && held.term == n->term && held.index + held.n <= log_last(n->log))
        node__send_now(p, &held);
}

void node_end_stream(struct node *n)
{
    for (struct peer *p = n->peers; p < n->peers + n->npeers; p++) {
        if (!p->up) continue;
        node__thrift_release(p);
        p->thrift->entry_at = 0;
    }
}

void node__thrift_heard(struct peer *p, const struct raft_msg *m)
{
    if (m->reject || m->index == p->thrift->acked) return;
    p->thrift->acked = m->index;
    p->thrift->acked_at = clock_now(p->node->clock);
}

/* Whether the member has stored everything up to `index`, and gets the next entry without delay. A witness is never
 * relied on, because it would have to lead after a failure, and the core may withhold the entry from it. */
static bool is_prompt(struct node *n, const struct raft_peer_status *member, uint64_t index)
{
    const struct peer *p = node__peer(n, member->id);
    if (member->fenced || member->match < index || raft_is_full(n->core, member->id)) return false;
    return member->id == n->cfg.id || (p && p->up && !p->report.witness && p->thrift->held.n == 0);
}

static bool was_quicker(const struct peer *a, const struct peer *b)
{
    return a->thrift->acked_at != b->thrift->acked_at ? a->thrift->acked_at < b->thrift->acked_at : a < b;
}

/* Of the prompt followers, the quickest ones are needed. */
static bool others_can_commit(const struct peer *p, uint64_t index)
{
    struct node *n = p->node;
    struct raft_status status;
    unsigned voters = 0, prompt = 0, quicker = 0;
    bool competes = false;
    raft_status(n->core, &status);
    if (status.joint || status.transferee) return false;
    for (const struct raft_peer_status *member = status.peers; member < status.peers + status.npeers; member++) {
        if (member->seat != RAFT_VOTING) continue;
        voters++;
        if (!is_prompt(n, member, index)) continue;
        prompt++;
        competes |= member->id == p->member.id;
        quicker += member->id == n->cfg.id || was_quicker(node__peer(n, member->id), p);
    }
    return (competes ? quicker : prompt) > voters / 2;
}

/* Returns the size of the message's entry if that is a small command and the newest in the log, and otherwise 0. */
static uint64_t small_entry_bytes(const struct node *n, const struct raft_msg *m)
{
    struct log_entry e;
    if (m->type != RAFT_MSG_APPEND || m->n != 1 || m->reject || m->index + 1 != m->last) return 0;
    if (!log_cached(n->log, m->last, &e) || e.kind != RAFT_COMMAND || !e.data) return 0;
    return e.data->n <= ENTRY_BYTES_MAX ? e.data->n : 0;
}

static void hold(struct thrift *t, const struct raft_msg *m, uint64_t bytes, uint64_t now)
{
    struct raft_msg merged = *m;
    if (t->held.n) {
        check(t->held.term == m->term && t->held.index + t->held.n == m->index);
        merged.index = t->held.index;
        merged.log_term = t->held.log_term;
        merged.n += t->held.n;
    } else {
        t->held_since = now;
    }
    t->held = merged;
    t->held_bytes += bytes;
}

bool node__thrift_collect(struct peer *p, const struct raft_msg *m)
{
    struct node *n = p->node;
    struct thrift *t = p->thrift;
    const uint64_t bytes = small_entry_bytes(n, m), now = clock_now(n->clock);
    const bool streams = n->cfg.log.sharers >= 2 || now < t->entry_at + THRIFT_NS;
    const bool collects = bytes && streams && !raft_is_full(n->core, p->member.id) && others_can_commit(p, m->index);
    if (bytes) t->entry_at = now;
    if (!collects || t->held.term != m->term || t->held.index + t->held.n != m->index) node__thrift_release(p);
    if (!collects) return false;
    hold(t, m, bytes, now);
    if (t->held.n >= HELD_MAX || t->held_bytes >= batch_bytes(n) || now >= t->held_since + batch_ns(n))
        node__thrift_release(p);
    else
        clock_arm(n->clock, &t->timer, now + min_u64(THRIFT_NS, batch_ns(n)));
    return true;
}
