/* progress.c - what a leader knows of each peer, and the one rule of majorities.
 *
 * A peer is in PROBE until the leader knows where their logs meet: one APPEND at a time, moved back by rejects. It is
 * in REPLICATE while APPENDs flow ahead of their answers, within a window of bytes and messages. It is in SNAPSHOT
 * while it needs entries that the log does not keep any more. `match` counts what the peer has made durable; it falls
 * only if the peer says that it lost its disk, or rejects later what it had: then it is told so (standing.c). A lost
 * APPEND shows as a reject of the one behind it (a heartbeat at the latest). */
#include "raft/core/core_priv.h"

typedef uint64_t value_fn(const struct raft *r, const struct raft_peer *p);

/* The largest value that a majority of the voters of one configuration reaches, or so many that each majority has one of
 * them; 0 without voters. */
static uint64_t reached(const struct raft *r, value_fn *value, int k, bool majority)
{
    uint64_t v[RAFT__PEERS];
    uint32_t n = 0;
    for (uint32_t i = 0; i < r->npeers; i++) {
        if (!r->peers[i].votes[k]) continue;
        uint64_t x = value(r, &r->peers[i]);
        uint32_t at = n++;
        for (; at > 0 && v[at - 1] < x; at--) v[at] = v[at - 1];
        v[at] = x;
    }
    if (n == 0) return 0;
    return v[majority ? n / 2 : n - n / 2 - 1];
}

/* All counting goes through here. */
static uint64_t reached_in_each(const struct raft *r, value_fn *value, bool majority)
{
    uint64_t x = reached(r, value, 0, majority);
    return r->members.joint ? min_u64(x, reached(r, value, 1, majority)) : x;
}

uint64_t raft__quorum(const struct raft *r, value_fn *value) { return reached_in_each(r, value, true); }
uint64_t raft__crossing(const struct raft *r, value_fn *value) { return reached_in_each(r, value, false); }

static void clear_inflight(struct raft_peer *p)
{
    p->inflight_at = p->ninflight = 0;
    p->inflight_bytes = 0;
}

void raft__progress_reset(struct raft *r, struct raft_peer *p, uint64_t next)
{
    p->state = RAFT__PROBE;
    p->probe_sent = false;
    p->next = min_u64(max_u64(next, p->match + 1), r->terms.last + 1);
    clear_inflight(p);
}

void raft__progress_sent(struct raft_peer *p, struct raft__inflight sent)
{
    uint32_t at = (p->inflight_at + p->ninflight) % RAFT__INFLIGHT_MAX;
    check(p->ninflight < RAFT__INFLIGHT_MAX && sent.last >= p->next);
    sent.queued_bytes = p->inflight_bytes += sent.bytes;
    p->inflight[at] = sent;
    p->ninflight++;
    p->next = sent.last + 1;
}

bool raft__progress_full(const struct raft *r, const struct raft_peer *p)
{
    return p->ninflight == RAFT__INFLIGHT_MAX || p->inflight_bytes >= raft__window(r, p);
}

static void release_inflight(const struct raft *r, struct raft_peer *p)
{
    while (p->ninflight && p->inflight[p->inflight_at].last <= p->match) {
        raft__thinning_delivered(r, p, &p->inflight[p->inflight_at]);
        p->inflight_bytes -= p->inflight[p->inflight_at].bytes;
        p->inflight_at = (p->inflight_at + 1) % RAFT__INFLIGHT_MAX;
        p->ninflight--;
    }
}

/* m->index is durable at p, m->last matches there in memory. */
void raft__progress_accept(struct raft *r, struct raft_peer *p, const struct raft_msg *m)
{
    if (m->index > r->terms.last || m->last > r->terms.last || m->last < m->index) {
        raft__drop(r, m, "it acknowledges entries beyond the end of the log");
        return;
    }
    if (m->unfilled || m->index >= p->match) p->unfilled = m->unfilled; /* a late reply may precede a snapshot */
    if (r->config.thin_bytes) p->thinning.received = m->last;
    if (m->index > p->match || m->index >= max_u64(r->commit, m->last)) p->storing_at = r->now;
    if (m->index > p->match) p->match_round = r->round;
    p->match = max_u64(p->match, m->index);
    p->next = max_u64(p->next, p->match + 1);
    switch (p->state) {
    case RAFT__PROBE:
        raft__progress_reset(r, p, m->last + 1);
        p->state = RAFT__REPLICATE;
        break;
    case RAFT__REPLICATE: release_inflight(r, p); break;
    case RAFT__SNAPSHOT:
        if (p->match < r->terms.base) break;
        raft__progress_reset(r, p, p->match + 1);
        p->state = RAFT__REPLICATE;
        break;
    }
}

/* p does not have the entry m->last of our log; it has at most what comes before the hint. The hint is the last entry
 * in p's log that could be in ours, so that whole terms are skipped at once. */
void raft__progress_reject(struct raft *r, struct raft_peer *p, const struct raft_msg *m)
{
    if (m->last == 0 || m->index > m->last || (m->index == 0) != (m->log_term == 0)) {
        raft__drop(r, m, "an invalid rejection");
        return;
    }
    if (!m->fenced && !p->forgot && m->last <= p->match && m->round > p->match_round) {
        p->forgot = true;
        trace_error(r->config.trace, "raft %" PRIu64 ": member %" PRIu64 " lacks entry %" PRIu64 ", which it had acknowledged: it uses an older "
                    "copy of its data directory, or its disk lost synced data", r->config.id, p->id, m->last);
    }
    if ((m->fenced || p->forgot) && (m->index < p->match || m->last <= p->match)) {
        p->match = 0;
        if (p->state == RAFT__REPLICATE) p->state = RAFT__PROBE;
    } else if (m->last <= p->match || m->last >= p->next) {
        return; /* stale */
    } else if (p->state == RAFT__PROBE && m->last != p->next - 1) {
        return; /* the answer to an earlier probe */
    }
    if (p->state == RAFT__SNAPSHOT) return;
    uint64_t meet = raft__terms_find(&r->terms, m->index, m->log_term);
    raft__progress_reset(r, p, min_u64(m->last, meet + 1));
}

const char *raft__state_name(enum raft__state state)
{
    static const char *const names[] = {"probe", "replicate", "snapshot"};
    return names[state];
}
