/* transfer.c - handing leadership over without an election timeout (thesis 3.10).
 *
 * The leader refuses proposals, brings the target's log up to its own, then tells it to campaign at once; the votes
 * asked for are exempt from stickiness. If the target does not take over within an election timeout, or its connection
 * breaks before it was told, the leader goes on as before (its lease: read.c). */
#include "raft/core/core_priv.h"

#define ABSTAIN_TIMEOUTS 6

static bool fit(const struct raft *r, const struct raft_peer *p)
{
    bool votes = p->votes[0] && p->votes[1];
    return votes && !raft__is_self(r, p) && !p->down && !p->fenced && p->heard_at + r->config.election_ns > r->now;
}

/* Nobody is answered before the next leader has applied what is committed: after a start that may take it a while. */
static bool ready(const struct raft *r, const struct raft_peer *p)
{
    return !p->applies && !p->unfilled && p->match + RAFT__LITTLE >= r->terms.last;
}

const struct raft_peer *raft__heir(const struct raft *r, uint64_t id)
{
    const struct raft_peer *best = NULL;
    for (uint32_t i = 0; i < r->npeers; i++) {
        const struct raft_peer *p = &r->peers[i];
        if (!fit(r, p) || (id && p->id != id)) continue;
        bool sooner = best && ready(r, p) != ready(r, best) ? ready(r, p) : best && p->match > best->match;
        if (!best || sooner) best = p;
    }
    return best;
}

void raft__on_transfer(struct raft *r, uint64_t to)
{
    if (r->role != RAFT_LEADER || r->transferee) return;
    const struct raft_peer *best = raft__heir(r, to);
    if (!best) return;
    r->transferee = best->id;
    r->transfer_at = r->now + r->config.election_ns;
    r->timeout_sent = false;
}

/* A leader with a slow link may need many seconds to bring a successor up to date. The others can elect one of them
 * without its uncommitted entries, as they would after its crash. */
void raft__step_aside(struct raft *r)
{
    if (r->role != RAFT_LEADER) return;
    r->lease_off = true;
    raft__become_follower(r, r->hard.term, 0);
    r->election_at += ABSTAIN_TIMEOUTS * r->config.election_ns;
}

void raft__transfer_advance(struct raft *r)
{
    if (!r->transferee) return;
    if (r->now >= r->transfer_at) {
        trace_info(r->config.trace, "raft %" PRIu64 ": transfer to %" PRIu64 " did not complete", r->config.id,
                   r->transferee);
        r->transferee = 0;
    } else if (!r->timeout_sent && raft__peer(r, r->transferee)->match == r->terms.last) {
        raft__emit(r, RAFT_MSG_TIMEOUT_NOW, r->transferee);
        r->timeout_sent = r->lease_off = true;
    }
}

void raft__on_timeout_now(struct raft *r, const struct raft_msg *m)
{
    if (m->term != r->hard.term || r->leader != m->from || r->role != RAFT_FOLLOWER) return;
    if (raft__may_vote(r) && raft__may_lead(r) && !r->installing && !raft__disk_late(r)) raft__campaign(r, true);
}
