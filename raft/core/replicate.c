/* replicate.c - the leader: its no-op, proposals, APPENDs, acknowledgements, commit, CheckQuorum.
 *
 * Entries leave for the followers in the step in which they are proposed, while the leader's own disk writes; the
 * leader counts itself, as everyone else, only up to what is durable. Only entries of the own term are committed by
 * counting (paper 5.4.2). Who is fenced counts for nothing, neither here nor in reads (standing.c). Every APPEND carries
 * this step's stamp, and every answer brings one back: the same messages serve replication, heartbeat, ReadIndex, lease
 * and CheckQuorum. Followers learn a new commit index with the next entries or, if none follow, by one APPEND after an
 * eighth of a heartbeat interval.
 *
 * What is lost is found by rejects and heartbeats. If an update has no room for all messages, the rest goes with the
 * next step, which is then due at once.
 *
 * A leader that no majority answers for an election timeout steps down (thesis 6.2). That is not enough: of those who
 * answer one may be fenced, or have a full disk, or this node's own disk hangs; then nothing is committed, and who hears
 * this leader elects no other, though it may be a majority with those that do not (they ask it for pre-votes, and it says
 * so). So a leader that is stuck makes way when it is told of any. When there are none it stays: reads go on, and who is
 * empty is filled. */
#include "raft/core/core_priv.h"

#define STUCK_TIMEOUTS  2
#define STUCK_DOUBLINGS 6
#define LARGE_PROBE     ((uint64_t)16 * KIB) /* A slow link may take many heartbeats for it, and would queue every copy. */
#define THIN_DIVISOR    4 /* Only the driver knows the size of a thin entry, so the window counts this part of the full one. */

uint64_t raft__stamp(struct raft *r)
{
    if (!r->stamped) {
        r->round = max_u64(r->round + 1, r->now);
        r->stamped = true;
    }
    return r->round;
}

static void append_own(struct raft *r, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) raft__terms_append(&r->terms, r->hard.term);
}

uint64_t raft__append_noop(struct raft *r)
{
    append_own(r, 1);
    r->up->flags |= RAFT_UP_NOOP;
    r->up->noop_index = r->terms.last;
    return r->terms.last;
}

void raft__lead(struct raft *r)
{
    check(raft__may_vote(r) && raft__may_lead(r) && r->hard.vote == r->config.id && r->durable.term == r->hard.term && !r->installing);
    r->role = RAFT_LEADER;
    r->leader = r->config.id;
    r->heard = false;
    r->transferee = 0;
    r->timeout_sent = r->lease_off = false;
    r->nreads = 0;
    r->read_waiting = 0;
    r->commit_due = 0;
    r->stuck_commit = r->commit;
    r->stuck_at = r->now;
    r->deserted_at = r->patient_until = r->excused = 0;
    for (uint32_t i = 0; i < r->npeers; i++) {
        struct raft_peer *p = &r->peers[i];
        p->match = p->match_round = p->room = 0;
        p->forgot = p->applies = false;
        p->acked_round = p->since = p->commit_sent = p->snapshot_retry_at = 0;
        p->nonce = p->witness = 0;
        p->heard_at = p->storing_at = r->now;
        raft__progress_reset(r, p, r->terms.last + 1);
        p->beat = true;
    }
    raft__thinning_lead(r);
    r->term_start = raft__append_noop(r);
    trace_info(r->config.trace, "raft %" PRIu64 ": leader of term %" PRIu64 " from index %" PRIu64, r->config.id,
               r->hard.term, r->term_start);
}

void raft__on_propose(struct raft *r, const struct raft_event *ev)
{
    check(ev->n > 0 && ev->metas);
    if (r->role == RAFT_LEADER) raft__check_quorum(r); /* else it might step down with entries that nobody else gets */
    if (r->role != RAFT_LEADER || r->transferee) return;
    r->metas = ev->metas;
    r->nmetas = ev->n;
    r->up->flags |= RAFT_UP_PROPOSED;
    r->up->proposed_first = r->terms.last + 1;
    append_own(r, ev->n);
}

void raft__on_append_resp(struct raft *r, const struct raft_msg *m)
{
    struct raft_peer *p = raft__peer(r, m->from);
    if (m->term > r->hard.term) {
        if (m->reject)
            raft__become_follower(r, m->term, 0);
        else
            raft__drop(r, m, "an acknowledgement from a later term");
        return;
    }
    if (m->term < r->hard.term || r->role != RAFT_LEADER) return;
    if (m->round > r->round) {
        raft__drop(r, m, "it replies to a message that was never sent");
        return;
    }
    if (m->round < p->since) return;
    p->heard_at = r->now;
    p->room = raft__room_decode(m->commit);
    p->applies = m->transfer;
    if (m->deserted && p->match >= r->terms.base) r->deserted_at = r->now; /* who needs a snapshot helps no other either */
    p->acked_round = max_u64(p->acked_round, m->round);
    p->hold = m->reject ? 0 : m->log_term;
    if (m->reject)
        raft__progress_reject(r, p, m);
    else
        raft__progress_accept(r, p, m);
}

uint64_t raft__durable_match(const struct raft *r, const struct raft_peer *p)
{
    if (p->fenced) return 0; /* standing.c */
    return raft__is_self(r, p) ? r->persisted : p->match;
}

void raft__commit_advance(struct raft *r)
{
    uint64_t index = raft__quorum(r, raft__durable_match);
    if (index <= r->commit || raft__term_at(&r->terms, index) != r->hard.term) return;
    r->commit = index;
    if (!r->commit_due && r->npeers > 1) r->commit_due = r->now + r->config.heartbeat_ns / 8;
}

/* 1 + the bytes for which p has room beyond the entries that it lacks, however old its word is; 0: it cannot help to commit
 * now, whatever room it has. */
static uint64_t room_of(const struct raft *r, const struct raft_peer *p)
{
    uint64_t lacks = r->terms.last - p->match, bytes = 0;
    if (raft__is_self(r, p)) return UINT64_MAX;
    if (!raft__is_available(r, p)) return 0;
    if (p->room > 1 && raft__stopped_storing(r, p)) return 0;
    if (p->room == 0 || p->room == UINT64_MAX) return UINT64_MAX;
    /* It helps when it has caught up. (And to add up what it lacks would take long.) */
    if (p->match < r->terms.base || lacks > RAFT__ENTRIES_MAX) return p->room > RAFT_ROOM_MAX ? p->room : 0;
    if (lacks && r->config.span(r->config.span_arg, p->match + 1, r->terms.last, p->room, &bytes) < lacks) return 1;
    return p->room - min_u64(bytes, p->room - 1);
}

uint64_t raft_room(const struct raft *r)
{
    uint64_t room = raft__quorum(r, room_of);
    return room && room < UINT64_MAX ? room - 1 : UINT64_MAX;
}

static uint64_t has_room(const struct raft *r, const struct raft_peer *p) { return raft__is_self(r, p) || (p->room && room_of(r, p) > 1); }

bool raft_majority_has_room(const struct raft *r) { return raft__quorum(r, has_room); }

static uint64_t heard_at(const struct raft *r, const struct raft_peer *p)
{
    return raft__is_self(r, p) ? UINT64_MAX : p->heard_at;
}

/* When the leader has been without a majority for too long. */
static uint64_t quorum_deadline(const struct raft *r)
{
    uint64_t at = raft__quorum(r, heard_at);
    return at == UINT64_MAX ? at : max_u64(at + r->config.election_ns, r->patient_until);
}

/* For STUCK_TIMEOUTS nothing has been committed, though there is something, and others have heard no leader. Not for a moment only:
 * one that stood still asks once, too, and where all disks are slow, nobody else may be elected. Each time in vain it takes
 * twice as long: where others will hear no leader whoever it is, the disks may just be slower than that. */
static bool stuck(struct raft *r)
{
    bool idle = r->commit == r->terms.last, heard = !raft__deserted(r);
    if (idle && heard) r->resigned = 0;
    if (idle || heard || r->commit > r->stuck_commit) {
        r->stuck_commit = r->commit;
        r->stuck_at = r->now;
    }
    return r->now >= r->stuck_at + ((STUCK_TIMEOUTS * r->config.election_ns) << min_u64(r->resigned, STUCK_DOUBLINGS));
}

/* A leader neither asks nor listens while it stands still, so that time does not count against the others. */
static void discount_halt(struct raft *r)
{
    const uint64_t halt = raft__stood_still(r), deadline = quorum_deadline(r);
    if (!halt || deadline == UINT64_MAX) return;
    r->patient_until = min_u64(deadline + halt, r->now + r->config.election_ns);
    r->stuck_at = min_u64(r->stuck_at + halt, r->now);
}

void raft__check_quorum(struct raft *r)
{
    discount_halt(r);
    if (r->now >= quorum_deadline(r)) {
        trace_info(r->config.trace, "raft %" PRIu64 ": cannot reach a majority; stepping down", r->config.id);
        raft__become_follower(r, r->hard.term, 0);
    } else if (stuck(r)) {
        trace_info(r->config.trace, "raft %" PRIu64 ": nothing has been committed since index %" PRIu64 ", and other members report no leader; "
                   "stepping down", r->config.id, r->commit);
        r->resigned++;
        raft__resign(r);
    }
}

void raft__leader_peer(struct raft *r, struct raft_peer *p)
{
    raft__progress_reset(r, p, p->next);
    p->snapshot_retry_at = 0;
    if (p->down && r->transferee == p->id && !r->timeout_sent) r->transferee = 0;
}

/* As config.span, also over the entries of this step, which the log does not have yet. */
static uint32_t span(const struct raft *r, uint64_t first, uint64_t last, uint64_t max, uint64_t *bytes)
{
    uint64_t stored = min_u64(last, r->stored_last);
    uint32_t n = 0;
    *bytes = 0;
    last = min_u64(last, first + RAFT__ENTRIES_MAX - 1);
    stored = min_u64(stored, last);
    if (first <= stored) {
        n = r->config.span(r->config.span_arg, first, stored, max, bytes);
        check(n >= 1 && n <= stored - first + 1);
        if (first + n <= stored) return n;
    }
    for (uint64_t i = first + n; i <= last; i++, n++) {
        uint64_t at = i - r->stored_last - 1;
        uint32_t len = at < r->nmetas ? r->metas[at].len : 0; /* else the core's own: a no-op, a configuration */
        if (n && *bytes + len > max) break;
        *bytes += len;
    }
    return n;
}

static void send_append(struct raft *r, struct raft_peer *p, uint64_t prev, uint32_t n)
{
    struct raft_msg *m = raft__emit(r, RAFT_MSG_APPEND, p->id);
    m->index = prev;
    m->log_term = raft__term_at(&r->terms, prev);
    m->n = n;
    m->thin = n && prev + n <= raft__thin_until(r, p);
    if (m->thin) raft__thinning_sent(p, prev + n);
    m->commit = r->commit;
    m->last = r->terms.last;
    m->lease = r->config.lease_reads;
    m->reject = p->forgot;
    m->round = raft__stamp(r);
    check(prev == 0 || m->log_term > 0);
    p->sent_at = r->now;
    p->commit_sent = r->commit;
    p->beat = false;
}

/* Chooses the entries of p's next APPEND. They are all thin or all full, and there may be none. */
static struct raft__inflight next_entries(const struct raft *r, const struct raft_peer *p)
{
    struct raft__inflight f = {.last = p->next - 1, .sent_at = r->now, .thin = p->next <= raft__thin_until(r, p)};
    if (p->next > r->terms.last || (!f.thin && raft__gets_only_committed(r, p))) return f;
    bool only_small = !f.thin && raft__awaits_commit(r, p);
    uint64_t max = only_small ? r->config.thin_bytes - 1 : r->config.append_bytes_max;
    if (!only_small && p->thinning.traits.takes_thin) max = min_u64(max, raft__window(r, p));
    uint32_t n = span(r, p->next, f.thin ? raft__thin_until(r, p) : r->terms.last, max, &f.bytes);
    if (only_small && f.bytes > max) return f;
    if (f.thin && f.bytes >= (uint64_t)n * r->config.thin_bytes) f.bytes /= THIN_DIVISOR;
    f.last += n;
    return f;
}

/* Sends p its next entries if it may have some now. False: nothing was sent. */
static bool send_entries(struct raft *r, struct raft_peer *p)
{
    if (p->down || p->state == RAFT__SNAPSHOT) return false;
    if (p->next <= r->terms.base) {
        raft__snapshot_need(r, p);
        return false;
    }
    if (p->state == RAFT__PROBE && p->probe_sent) return false;
    if (p->state == RAFT__REPLICATE && (p->next > r->terms.last || raft__progress_full(r, p))) return false;
    struct raft__inflight entries = next_entries(r, p);
    if (p->state == RAFT__REPLICATE && entries.last < p->next) return false;
    send_append(r, p, p->next - 1, (uint32_t)(entries.last + 1 - p->next));
    if (p->state == RAFT__PROBE) {
        p->probe_sent = true;
        p->probe_is_large = entries.bytes >= LARGE_PROBE;
    } else {
        raft__progress_sent(p, entries);
    }
    return true;
}

/* An APPEND without entries. It claims no more than is known of p where p's log and ours may not meet yet. */
static void send_heartbeat(struct raft *r, struct raft_peer *p)
{
    uint64_t prev = p->next - 1;
    if (p->state == RAFT__SNAPSHOT || prev < r->terms.base) prev = 0;
    send_append(r, p, prev, 0);
}

static bool awaits_commit_index(const struct raft *r, const struct raft_peer *p)
{
    return !raft__is_self(r, p) && p->commit_sent < r->commit && p->state == RAFT__REPLICATE && !p->down;
}

static bool all_know_commit_index(const struct raft *r)
{
    for (uint32_t i = 0; i < r->npeers; i++)
        if (awaits_commit_index(r, &r->peers[i])) return false;
    return true;
}

static bool beat_due(const struct raft *r, const struct raft_peer *p)
{
    if (p->beat || r->now - p->sent_at >= r->config.heartbeat_ns) return true;
    return r->commit_due && r->now >= r->commit_due && awaits_commit_index(r, p);
}

/* Sends what can be sent, a message for each peer in turn, so that one cannot starve the others. */
void raft__pump(struct raft *r)
{
    bool more = true;
    raft__thinning_advance(r);
    for (uint32_t i = 0; i < r->npeers; i++) {
        struct raft_peer *p = &r->peers[i];
        if (!raft__is_self(r, p) && !p->probe_is_large && r->now - p->sent_at >= r->config.heartbeat_ns) p->probe_sent = false;
    }
    while (more) {
        more = false;
        for (uint32_t i = 0; i < r->npeers && r->up->nmsgs < RAFT__PUMP_MAX; i++)
            if (!raft__is_self(r, &r->peers[i])) more |= send_entries(r, &r->peers[i]);
    }
    r->pump_more = r->up->nmsgs >= RAFT__PUMP_MAX;
    for (uint32_t i = 0; i < r->npeers; i++)
        if (!raft__is_self(r, &r->peers[i]) && beat_due(r, &r->peers[i])) send_heartbeat(r, &r->peers[i]);
    if (all_know_commit_index(r)) r->commit_due = 0;
}

uint64_t raft__leader_deadline(const struct raft *r)
{
    uint64_t at = quorum_deadline(r);
    if (r->pump_more) return r->now;
    if (r->transferee) at = min_u64(at, r->transfer_at);
    for (uint32_t i = 0; i < r->npeers; i++) {
        const struct raft_peer *p = &r->peers[i];
        if (raft__is_self(r, p)) continue;
        at = min_u64(at, p->sent_at + r->config.heartbeat_ns);
        if (p->snapshot_retry_at > r->now) at = min_u64(at, p->snapshot_retry_at);
    }
    return r->commit_due ? min_u64(at, r->commit_due) : at;
}
