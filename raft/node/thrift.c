/* thrift.c - see thrift.h. */
#include "raft/core/thinning.h"
#include "raft/node/node_priv.h"

#define ENTRY_BYTES_MAX ((uint64_t)32 * KIB) /* Larger writes cost by their size, so collecting them saves little. */
#define HELD_BYTES_MAX  ((uint64_t)256 * KIB)
#define HELD_MAX        64u

void node__thrift_discard(struct peer *p)
{
    clock_disarm(p->node->clock, &p->thrift.timer);
    p->thrift.held.n = 0;
    p->thrift.bytes = 0;
}

/* A leader never truncates its log, so the entries are unchanged while it leads in the same term. */
static void release(struct peer *p)
{
    const struct node *n = p->node;
    struct raft_msg held = p->thrift.held;
    node__thrift_discard(p);
    if (held.n && !n->dead && n->role == RAFT_LEADER && held.term == n->term && held.index + held.n <= log_last(n->log))
        node__send_now(p, &held);
}

static void on_timer(struct timer *timer) { release(timer->arg); }

/* Whether the member has stored everything up to `index`, and gets the next entry without delay. */
static bool is_prompt(struct node *n, const struct raft_peer_status *member, uint64_t index)
{
    const struct peer *p = node__peer(n, member->id);
    if (member->fenced || member->match < index || raft_is_full(n->core, member->id)) return false;
    return member->id == n->cfg.id || (p && p->up && p->thrift.held.n == 0);
}

/* Of the prompt followers, the first ones in the core's order are needed. */
static bool others_can_commit(const struct peer *p, uint64_t index)
{
    struct node *n = p->node;
    struct raft_status status;
    unsigned voters = 0;
    unsigned others = 0;
    bool precedes = false;
    raft_status(n->core, &status);
    if (status.joint || status.transferee || node__handover_has_trial(n)) return false;
    for (const struct raft_peer_status *member = status.peers; member < status.peers + status.npeers; member++) {
        if (member->seat != RAFT_VOTING) continue;
        voters++;
        if (!is_prompt(n, member, index)) continue;
        precedes |= member->id == p->member.id;
        others += member->id == n->cfg.id || !precedes;
    }
    return others > voters / 2;
}

/* Returns the size of the message's entry if that is a small command and the newest in the log, and otherwise 0. */
static uint64_t small_entry_bytes(const struct node *n, const struct raft_msg *m)
{
    struct log_entry e;
    if (m->type != RAFT_MSG_APPEND || m->n != 1 || m->reject || m->index + 1 != m->last) return 0;
    if (!log_cached(n->log, m->last, &e) || e.kind != RAFT_COMMAND || !e.data) return 0;
    return e.data->n <= ENTRY_BYTES_MAX ? e.data->n : 0;
}

static bool extends(const struct thrift *t, const struct raft_msg *m)
{
    return t->held.term == m->term && t->held.index + t->held.n == m->index && t->held.n < HELD_MAX &&
           t->bytes < HELD_BYTES_MAX;
}

bool node__thrift_collect(struct peer *p, const struct raft_msg *m)
{
    struct node *n = p->node;
    struct thrift *t = &p->thrift;
    if (n->cfg.log.sharers < 2) return false;
    uint64_t bytes = small_entry_bytes(n, m);
    bool collects = bytes && !raft_is_full(n->core, p->member.id) && others_can_commit(p, m->index);
    if (!collects || !extends(t, m)) release(p);
    if (!collects) return false;
    struct raft_msg merged = *m;
    if (t->held.n) {
        merged.index = t->held.index;
        merged.log_term = t->held.log_term;
        merged.n += t->held.n;
    } else {
        t->timer = (struct timer){.fire = on_timer, .arg = p};
        clock_arm(n->clock, &t->timer, clock_now(n->clock) + THRIFT_NS);
    }
    t->held = merged;
    t->bytes += bytes;
    return true;
}
