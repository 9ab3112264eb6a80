/* thinning.c - decides which followers get entries without their file data, and how much may be in flight to them.
 *
 * Safety needs one rule: only committed entries travel thin. A majority has their bytes by then, so a thin copy never
 * counts towards a commit. The rest is policy:
 *
 *   - While the storage voters keep up and form a majority, a witness is *spared*. Its large entries wait for their
 *     commit, unless commits stall for a heartbeat interval.
 *   - A voter that lags by more than a second *catches up* thin.
 *   - A *full* voter needs its spare segments to keep its log going, and file data would stay in them. All its entries
 *     wait for their commit, unless the others cannot commit them.
 *   - A voter has at most a second's worth of data in flight, so that a failover never waits for a long queue.
 *
 * Learners and fenced members need the data before they count, so they get it at once. So does every member while the
 * voters change, because the change relies on the entries that the new voters store before they commit it.
 * Such a change counts a voter that is up to 8 MiB behind, but not while thin entries may be on their way to it.
 *
 * A storage voter whose link has just become slow limits large writes to its speed until the link is marked, which
 * can take over 10 seconds. */
#include "raft/core/thinning.h"

#include "raft/core/core_priv.h"

#define LAG_NS         (1 * NS_PER_S)
#define FLIGHT_NS      (1 * NS_PER_S)
#define RATE_MEMORY_NS (2 * NS_PER_S)  /* A link can become slow while it is idle. */
#define FLIGHT_GROWTH  4u              /* A rate limiter lets a short burst pass at full speed. */
#define TRANSIT_MAX_NS (2 * NS_PER_S)  /* for which an entry on its way to a storage voter excuses a stall */
#define LAST_RESORT_NS (5 * NS_PER_S)  /* of a stall without a known cause, before a full voter gets file data */
#define SUSPENSION_NS  (15 * NS_PER_S) /* enough for the omitted data to settle */

void raft_set_traits(struct raft *r, uint64_t id, struct raft_traits traits)
{
    struct raft_peer *p = raft__peer(r, id);
    if (p) p->thinning.traits = traits;
}

static bool takes_thin(const struct raft_peer *p) { return p->thinning.traits.takes_thin && p->votes[0] && !p->fenced; }

/* ---- data in flight ---- */

static uint64_t measured_flight(const struct raft *r, const struct raft_peer *p)
{
    return r->now < p->thinning.flight_at + RATE_MEMORY_NS ? p->thinning.flight_bytes : 0;
}

/* Returns the bytes that the follower is known to store within FLIGHT_NS, or enough to measure them. */
static uint64_t flight_limit(const struct raft *r, const struct raft_peer *p)
{
    return max_u64(measured_flight(r, p), r->config.append_bytes_max / FLIGHT_GROWTH);
}

/* A message that met a short queue shows only that the link is at least that fast. */
void raft__thinning_delivered(const struct raft *r, struct raft_peer *p, const struct raft__inflight *f)
{
    if (!p->thinning.traits.takes_thin || f->thin) return;
    uint64_t took = max_u64(r->now - f->sent_at, FLIGHT_NS / FLIGHT_GROWTH), bytes = f->queued_bytes * FLIGHT_NS / took;
    if (took <= FLIGHT_NS && bytes < measured_flight(r, p)) return;
    p->thinning.flight_bytes = bytes;
    p->thinning.flight_at = r->now;
}

/* ---- lag ---- */

static uint64_t stored_by(const struct raft *r, const struct raft_peer *p)
{
    return raft__is_self(r, p) ? r->persisted : p->match;
}

static void sample_lag(const struct raft *r, struct raft_peer *p)
{
    struct raft__thinning *t = &p->thinning;
    if (stored_by(r, p) < t->goal) return;
    t->took_ns = t->goal && stored_by(r, p) < r->commit ? r->now - t->goal_at : 0;
    t->goal = stored_by(r, p) < r->commit ? r->commit : 0;
    t->goal_at = r->now;
}

/* Returns how long the member takes to store what has been committed without it. */
static uint64_t lag_ns(const struct raft *r, const struct raft_peer *p)
{
    return max_u64(p->thinning.took_ns, r->now - p->thinning.goal_at);
}

static bool has_backlog(const struct raft *r, const struct raft_peer *p)
{
    uint64_t bytes, last = min_u64(min_u64(r->commit, r->stored_last), p->next + RAFT__ENTRIES_MAX);
    if (p->down || p->next <= r->terms.base || p->next > last) return false;
    uint64_t limit = min_u64(r->config.backlog_bytes, flight_limit(r, p));
    return r->config.span(r->config.span_arg, p->next, last, limit, &bytes) <= last - p->next;
}

/* A new leader has measured no lag yet. A witness leads only because the storage voters are behind. */
bool raft__is_late(const struct raft *r, const struct raft_peer *p)
{
    if (!r->config.thin_bytes) return false;
    bool awaited = r->peers[r->self].thinning.traits.witness && p->match < r->term_start;
    return awaited || p->thinning.traits.impaired || lag_ns(r, p) > LAG_NS;
}

static bool catches_up(const struct raft *r, const struct raft_peer *p)
{
    bool lags = takes_thin(p) && p->next <= r->commit && !r->members.joint;
    return lags && (p->thinning.state == RAFT__CATCHES_UP || (raft__is_late(r, p) && has_backlog(r, p)));
}

/* ---- full voters ---- */

static bool is_full(const struct raft_peer *p) { return p->thinning.state == RAFT__FULL; }

bool raft_is_full(struct raft *r, uint64_t id)
{
    const struct raft_peer *p = raft__peer(r, id);
    return p && is_full(p);
}

bool raft_ack_early(struct raft *r)
{
    r->ack_at = min_u64(r->ack_at, r->now);
    return r->ack_at != 0;
}

static uint64_t may_have_room(const struct raft *r, const struct raft_peer *p)
{
    return !p->room || p->room > 1 + r->config.room_step;
}

/* If the others are about to be full too, the cushion takes the last writes, so that those get all their copies. */
static bool needs_its_spares(const struct raft *r, const struct raft_peer *p)
{
    bool lacks_room = takes_thin(p) && p->room == 1 && !r->members.joint;
    return lacks_room && (is_full(p) || raft__quorum(r, may_have_room));
}

static uint64_t takes_data(const struct raft *r, const struct raft_peer *p)
{
    if (raft__is_self(r, p)) return lag_ns(r, p) <= LAG_NS;
    return !is_full(p) && raft__is_available(r, p) && !raft__stopped_storing(r, p);
}

bool raft__gets_only_committed(const struct raft *r, const struct raft_peer *p)
{
    return is_full(p) && r->now < r->sparing.moved_at + LAST_RESORT_NS && raft__quorum(r, takes_data);
}

/* ---- witnesses ---- */

static uint64_t stores_data(const struct raft *r, const struct raft_peer *p) { return !p->thinning.traits.witness; }

static bool keeps_up(const struct raft *r, const struct raft_peer *p)
{
    if (lag_ns(r, p) > r->config.heartbeat_ns) return false;
    if (raft__is_self(r, p)) return true;
    bool connected = !p->down && p->state == RAFT__REPLICATE && r->now < p->heard_at + r->config.election_ns;
    return connected && !p->fenced && !p->thinning.traits.impaired && !is_full(p);
}

static bool may_spare_witnesses(const struct raft *r)
{
    if (r->members.joint || r->now < r->sparing.resumes_at) return false;
    for (const struct raft_peer *p = r->peers; p < r->peers + r->npeers; p++)
        if (raft__votes(p) && stores_data(r, p) && !keeps_up(r, p)) return false;
    return raft__quorum(r, stores_data);
}

static bool is_spared(const struct raft *r, const struct raft_peer *p)
{
    return r->config.thin_bytes && p->thinning.traits.witness && takes_thin(p) && may_spare_witnesses(r);
}

static bool commits_stall(const struct raft *r)
{
    uint64_t since = max_u64(r->sparing.moved_at, min_u64(r->sparing.busy_at, r->sparing.moved_at + TRANSIT_MAX_NS));
    return r->now > since + r->config.heartbeat_ns;
}

/* ---- events ---- */

void raft__thinning_lead(struct raft *r)
{
    r->sparing = (struct raft__sparing){0};
    for (struct raft_peer *p = r->peers; p < r->peers + r->npeers; p++)
        p->thinning = (struct raft__thinning){.traits = p->thinning.traits, .thin_last = r->terms.last};
}

void raft__thinning_sent(struct raft_peer *p, uint64_t last)
{
    p->thinning.thin_last = max_u64(p->thinning.thin_last, last);
}

void raft__thinning_advance(struct raft *r)
{
    if (!r->config.thin_bytes) return;
    if (r->commit > r->sparing.commit || r->commit >= r->stored_last) r->sparing.moved_at = r->now;
    r->sparing.commit = r->commit;
    for (struct raft_peer *p = r->peers; p < r->peers + r->npeers; p++) {
        sample_lag(r, p);
        p->thinning.state = needs_its_spares(r, p) ? RAFT__FULL : catches_up(r, p) ? RAFT__CATCHES_UP : RAFT__KEEPS_UP;
    }
}

void raft__thinning_busy(struct raft *r, const struct raft_peer *p)
{
    if (raft__votes(p) && stores_data(r, p) && p->thinning.received <= r->commit) r->sparing.busy_at = r->now;
}

void raft__thinning_suspend(struct raft *r) { r->sparing.resumes_at = r->now + SUSPENSION_NS; }

/* ---- decisions ---- */

bool raft__gets_thin(const struct raft *r, const struct raft_peer *p)
{
    return is_spared(r, p) || p->thinning.state != RAFT__KEEPS_UP;
}

uint64_t raft__thin_until(const struct raft *r, const struct raft_peer *p)
{
    return raft__gets_thin(r, p) ? r->commit : 0;
}

bool raft__thin_pending(const struct raft *r, const struct raft_peer *p)
{
    return r->config.thin_bytes && p->match < p->thinning.thin_last;
}

bool raft__awaits_commit(const struct raft *r, const struct raft_peer *p)
{
    return is_spared(r, p) && !commits_stall(r);
}

uint64_t raft__window(const struct raft *r, const struct raft_peer *p)
{
    if (!takes_thin(p) || p->next <= raft__thin_until(r, p)) return r->config.window_bytes;
    return min_u64(r->config.window_bytes, flight_limit(r, p));
}

void raft_set_thin_bytes(struct raft *r, uint32_t bytes)
{
    check(r->config.thin_bytes && bytes);
    r->config.thin_bytes = bytes;
}
