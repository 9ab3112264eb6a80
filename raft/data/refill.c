/* refill.c - see refill.h. */
#include <inttypes.h>

#include "base/format.h"
#include "raft/node/node_priv.h"

#define STEP_ENTRIES  4096u
#define STEP_GAP_NS   (2 * NS_PER_MS)
#define REQUEST_BYTES (4u * MIB) /* each stored request costs a piece in memory, so a range is rarely split */
#define WINDOW_BYTES  (8u * MIB)
#define BURST_BYTES   (1u * MIB)
#define STORE_BYTES   (16u * MIB)
#define BUSY_NS       (200 * NS_PER_MS)
#define BUSY_READS    (256u * KIB) /* per second; fewer do not slow the refill down */
#define YIELD_FACTOR  4u           /* the longest pause after a burst, as a multiple of its duration */
#define YIELD_WEIGHT  2u           /* the pause lasts as long as fetching this many times the clients' bytes would */
#define YIELD_MAX_NS  (10 * NS_PER_S)
#define POLL_NS       (100 * NS_PER_MS)
#define RECOUNT_NS    (5 * NS_PER_S)
#define RECOUNT_SHARE 20u            /* repeated counts take at most this fraction of the time */
#define SILENCE_NS    (3 * NS_PER_S) /* a member may be connecting or restarting, so a shorter wait is not reported */
#define GIVE_UP_BYTES (16u * MIB)    /* A pass over a band ends when this much waits for silent members. */
#define LOST_RANGES   1024u

static uint64_t now(const struct node *n) { return clock_now(n->clock); }

static void step_at(struct node *n, uint64_t at) { clock_arm(n->clock, &n->refill.timer, at); }

static void set_filled(struct node *n, bool filled)
{
    n->refill.filled = filled;
    struct raft_event ev = {.kind = RAFT_EV_FILLED, .now = now(n), .ok = filled};
    node__step(n, &ev);
}

static void set_missing(struct node *n, uint64_t bytes)
{
    node_own_report(n)->missing_bytes = n->refill.missing = bytes;
}

/* The entries that the node had at its start may since have been truncated. */
bool node__refill_reached_goal(const struct node *n)
{
    return n->applied >= min_u64(n->refill.goal, max_u64(log_last(n->log), raft_known_commit(n->core)));
}

/* ---- silent members ---- */

void node__silent_add(struct silent_members *set, const struct fetch *f)
{
    uint64_t ids[RAFT_PEERS_MAX];
    for (uint32_t i = node__fetch_silent(f, ids, RAFT_PEERS_MAX); i-- > 0;) {
        uint32_t k = 0;
        while (k < set->n && set->ids[k] != ids[i]) k++;
        if (k == set->n && k < RAFT_PEERS_MAX) set->ids[set->n++] = ids[i];
    }
}

void node__silent_warn(const struct node *n, const struct silent_members *set, uint64_t bytes)
{
    struct buf ids = {0};
    for (uint32_t i = 0; i < set->n; i++) buf_printf(&ids, "%s%" PRIu64, i ? ", " : "", set->ids[i]);
    put_u8(&ids, 0);
    trace_warn(n->trace,
               "node %" PRIu64 ": the rebuild waits for member %s: the others lack %" PRIu64
               " bytes of files, and it may have them. If it is permanently lost, remove it from the cluster",
               n->cfg.id, (const char *)ids.p, bytes);
    buf_free(&ids);
}

/* ---- the walk ---- */

static void find_absent(void *ctx, uint32_t off, uint32_t len)
{
    struct node *n = ctx;
    struct refill *r = &n->refill;
    const struct log_read entry = {.index = r->cursor};
    for (uint32_t end = off + len, run; off < end; off += run) {
        bool here;
        run = log_run(n->log, &entry, off, (uint32_t)min_u64(end - off, REQUEST_BYTES), &here);
        if (here) continue;
        if (r->phase == REFILL_COUNT) {
            r->counted += run;
            node__holding_lacks(n, r->cursor);
        } else {
            node__ranges_push(&r->queue, r->cursor, off, run);
        }
    }
}

/* Visits entries until the step is used up or enough ranges are queued. */
static void walk(struct node *n)
{
    struct refill *r = &n->refill;
    uint64_t last = r->band.last ? r->band.last : n->applied, wanted_until = r->band.last;
    for (uint32_t i = 0; i < STEP_ENTRIES && r->queue.n < REFILL_REQUESTS; i++) {
        r->cursor = log_next_payload(n->log, r->cursor);
        if (r->cursor > last) {
            r->cursor = UINT64_MAX;
            return;
        }
        if (r->cursor > wanted_until && !node__owes(n, r->cursor, &wanted_until)) {
            r->cursor = wanted_until + 1;
            continue;
        }
        n->sm.live_ranges(n->sm.arg, r->cursor, find_absent, n);
        r->cursor++;
    }
}

static void enter(struct node *n, enum refill_phase phase)
{
    struct refill *r = &n->refill;
    r->phase = phase;
    r->phase_at = now(n);
    r->cursor = r->counted = r->band.last = 0;
    r->queue.n = r->queue_at = r->halves.n = r->lost.n = 0;
}

/* ---- fetching ---- */

static void stored(struct log_store *s, int err)
{
    struct node *n = s->arg;
    struct refill *r = &n->refill;
    uint32_t bytes = s->data->n;
    node__surplus_review(n, s->index, s->index);
    blob_unref(s->data);
    *s = (struct log_store){0};
    r->nstores--;
    r->store_bytes -= bytes;
    step_at(n, 0);
    if (r->phase != REFILL_FETCH) return;
    r->pass.no_space |= err != 0;
    if (err) return;
    r->pass_bytes += bytes;
    node_own_report(n)->fetched_bytes += bytes;
    if (r->band.last) node__holding_stored(n, r->band.last, r->band.serial, bytes);
    if (r->band.last && !r->band.owed) return;
    r->last = (struct refill_outcome){.lost_bytes = r->last.lost_bytes}; /* it is no longer stuck */
    r->waiting_since = 0;
    r->fetched_bytes += bytes;
    set_missing(n, r->missing - min_u64(r->missing, bytes));
}

static void store(struct node *n, const struct fetch *f, struct slice bytes)
{
    struct refill *r = &n->refill;
    struct log_store *s = r->stores;
    check(r->nstores < REFILL_STORES);
    while (s->done) s++;
    *s = (struct log_store){.index = f->index, .off = f->off, .data = blob_new(bytes.n), .done = stored, .arg = n};
    memcpy(s->data->p, bytes.p, bytes.n);
    r->nstores++;
    r->store_bytes += bytes.n;
    log_store(n->log, s);
}

static void not_received(struct refill *r, const struct fetch *f, int err)
{
    if (f->dead) return;
    if (f->partly) {
        node__ranges_push(&r->halves, f->index, f->off + f->n / 2, f->n - f->n / 2);
        node__ranges_push(&r->halves, f->index, f->off, f->n / 2);
    } else if (err == QE_GONE) {
        r->pass.lost_bytes += f->n;
        if (r->lost.n < LOST_RANGES) node__ranges_add(&r->lost, f->index, f->off, f->n);
    } else {
        r->pass.waiting_bytes += f->n;
        node__silent_add(&r->pass.silent, f);
    }
}

static bool lags(const struct node *n) { return n->leader && raft_known_commit(n->core) > log_last(n->log); }

/* Returns the bytes per second that clients read from all members. */
static uint64_t read_rate(struct node *n)
{
    uint64_t rate = node_own_report(n)->read_rate;
    for (const struct peer *p = n->peers; p < n->peers + n->npeers; p++) {
        const struct node_report *report = p->used ? node_member_report(n, p->member.id) : NULL;
        if (report) rate += report->read_rate;
    }
    return rate;
}

/* The pause grows with the clients' writes and reads. A node whose log lags takes the longest, or it would need another
 * snapshot. */
static void end_burst(struct node *n)
{
    struct refill *r = &n->refill;
    uint64_t took = min_u64(now(n) - r->burst.begun_at, YIELD_MAX_NS), most = YIELD_FACTOR * r->burst.bytes;
    uint64_t elapsed_us = min_u64(now(n) - r->burst.ended_at, YIELD_MAX_NS) / NS_PER_US;
    uint64_t traffic = log_logged(n->log) - r->burst.logged + read_rate(n) * elapsed_us / (NS_PER_S / NS_PER_US);
    uint64_t owed = lags(n) ? most : min_u64(YIELD_WEIGHT * traffic, most);
    r->burst.ended_at = now(n);
    r->burst.logged = log_logged(n->log);
    r->burst.next_at = now(n) + min_u64(took * owed / r->burst.bytes, YIELD_MAX_NS);
}

/* This may run inside node__fetch_spread(), so it leaves further requests to the timer. */
static void received(struct fetch *f, int err, struct slice bytes)
{
    struct node *n = f->node;
    struct refill *r = &n->refill;
    r->requests--;
    r->request_bytes -= f->n;
    if (!r->requests) end_burst(n);
    step_at(n, 0);
    if (r->phase != REFILL_FETCH) return;
    if (err)
        not_received(r, f, err);
    else
        store(n, f, bytes);
}

static bool is_busy(struct node *n)
{
    struct refill *r = &n->refill;
    if (r->seen_applied + r->band_entries < n->applied) r->busy_until = now(n) + BUSY_NS;
    r->seen_applied = n->applied;
    r->band_entries = 0;
    return now(n) < r->busy_until || lags(n) || read_rate(n) >= BUSY_READS;
}

/* An idle cluster gets a sliding window, and a busy one bursts with pauses. */
static bool window_allows(struct node *n, uint32_t bytes)
{
    struct refill *r = &n->refill;
    if (r->requests == REFILL_REQUESTS || r->requests + r->nstores == REFILL_STORES || r->store_bytes >= STORE_BYTES)
        return false;
    bool busy = is_busy(n);
    if (busy && r->requests) return r->burst.bytes + bytes <= BURST_BYTES;
    if (busy && now(n) < r->burst.next_at) {
        step_at(n, r->burst.next_at);
        return false;
    }
    if (r->requests && r->request_bytes + bytes > WINDOW_BYTES) return false;
    r->burst.begun_at = now(n);
    r->burst.bytes = r->request_bytes;
    return true;
}

static bool has_queued(const struct refill *r) { return r->halves.n || r->queue_at < r->queue.n; }

/* Returns how much more may be requested. A move, and a repair that cannot be completed, leave space for new writes. */
static uint64_t space_allowance(const struct node *n)
{
    const struct refill *r = &n->refill;
    bool optional = r->band.last && !r->band.owed;
    if (!optional && !log_lacks(n->log, r->missing, 0)) return UINT64_MAX;
    uint64_t room = min_u64(log_room(n->log), LOG_CAPACITY_MAX);
    uint64_t bytes = 2 * (room - min_u64(room, node_room_step(n)));
    return bytes - min_u64(bytes, r->request_bytes + r->store_bytes);
}

static void request_queued(struct node *n, uint64_t allowance)
{
    struct refill *r = &n->refill;
    for (uint32_t i = 0; i < REFILL_REQUESTS && has_queued(r); i++) {
        struct node_range next = r->halves.n ? r->halves.v[r->halves.n - 1] : r->queue.v[r->queue_at];
        if (!allowance || !window_allows(n, next.n)) return;
        allowance -= min_u64(allowance, next.n);
        if (r->halves.n)
            r->halves.n--;
        else
            r->queue_at++;
        r->requests++;
        r->request_bytes += next.n;
        r->burst.bytes += next.n;
        node__fetch_spread(n, next, is_busy(n), received, NULL);
    }
}

/* ---- the phases ---- */

static void summarize(struct node *n)
{
    struct refill *r = &n->refill;
    if (r->fetched_bytes)
        trace_info(n->trace, "node %" PRIu64 ": fetched %" PRIu64 " bytes of file data in %" PRIu64 " s", n->cfg.id,
                   r->fetched_bytes, (uint64_t)((now(n) - r->begun_at) / NS_PER_S));
    r->fetched_bytes = 0;
    r->begun_at = now(n);
}

static void tell_lost(struct node *n)
{
    struct refill *r = &n->refill;
    node__ranges_join(&r->lost);
    trace_error(n->trace,
                "node %" PRIu64 ": no member has %" PRIu64 " bytes of file data (entry %" PRIu64 ", offset %u)",
                n->cfg.id, r->pass.lost_bytes, r->lost.v[0].index, r->lost.v[0].off);
    if (n->sm.lost) n->sm.lost(n->sm.arg, r->lost.v, r->lost.n);
}

static void report(struct node *n)
{
    struct refill *r = &n->refill;
    if (!r->pass.waiting_bytes || !r->waiting_since) r->waiting_since = r->pass.waiting_bytes ? now(n) : 0;
    if (now(n) < r->waiting_since + SILENCE_NS) r->pass.waiting_bytes = r->pass.silent.n = 0;
    if (r->pass.waiting_bytes && !r->last.waiting_bytes && !r->filled)
        node__silent_warn(n, &r->pass.silent, r->pass.waiting_bytes);
    if (r->pass.no_space && !r->last.no_space)
        trace_warn(n->trace, "node %" PRIu64 ": no disk space for the remaining %" PRIu64 " bytes of file data",
                   n->cfg.id, r->missing);
    if (r->pass.lost_bytes > r->last.lost_bytes) tell_lost(n);
    r->last = r->pass;
}

static void end_fetch(struct node *n)
{
    struct refill *r = &n->refill;
    bool conclusive = r->conclusive && r->members_index == raft_members_now(n->core)->index;
    bool exhausted = conclusive && !r->pass.waiting_bytes && !r->pass.no_space;
    if (conclusive) report(n);
    r->backoff_ns = min_u64(max_u64(2 * r->backoff_ns, PULL_RETRY_NS), exhausted ? LOST_RETRY_NS : PULL_RETRY_NS_MAX);
    r->fetch_at = now(n) + r->backoff_ns;
    r->count_at = 0;
    enter(n, REFILL_PAUSE);
    step_at(n, 0);
    if (!exhausted) return;
    summarize(n);
    if (!r->filled) set_filled(n, true);
}

static void end_band(struct node *n)
{
    struct refill *r = &n->refill;
    enum pass_result result = r->pass.lost_bytes ? PASS_EXCUSED : PASS_COMPLETE;
    bool members_changed = r->members_index != raft_members_now(n->core)->index;
    bool may_turn_up = r->pass.lost_bytes && (members_changed || log_awaits_store(n->log));
    if (r->pass.waiting_bytes || r->pass.no_space || may_turn_up) result = PASS_FAILED;
    if (result == PASS_EXCUSED && !r->band.excused) tell_lost(n);
    node__holding_fetched(n, r->band.last, r->band.serial, result);
    enter(n, r->band.resumes);
    step_at(n, result == PASS_FAILED ? now(n) + STEP_GAP_NS : 0);
}

static bool any_peer_up(const struct node *n)
{
    for (uint32_t i = 0; i < n->npeers; i++)
        if (n->peers[i].used && n->peers[i].up) return true;
    return false;
}

static void fetch_step(struct node *n)
{
    struct refill *r = &n->refill;
    if (r->queue_at == r->queue.n && r->cursor != UINT64_MAX) {
        r->queue.n = r->queue_at = 0;
        walk(n);
    }
    uint64_t allowance = has_queued(r) ? space_allowance(n) : UINT64_MAX;
    r->pass.no_space |= !allowance && !r->requests && !r->nstores;
    bool cut_off =
        r->pass.waiting_bytes && (!any_peer_up(n) || (r->band.last && r->pass.waiting_bytes > GIVE_UP_BYTES));
    bool outdated = r->band.last && !node__holding_wants(n, r->band.last, r->band.serial);
    if (r->pass.no_space || cut_off || outdated || (!has_queued(r) && r->cursor == UINT64_MAX)) {
        if (r->requests || r->nstores) return;
        if (r->band.last)
            end_band(n);
        else
            end_fetch(n);
        return;
    }
    request_queued(n, allowance);
    if (!has_queued(r)) step_at(n, r->queue.n ? 0 : now(n) + STEP_GAP_NS);
}

static void begin_pass(struct node *n)
{
    struct refill *r = &n->refill;
    enter(n, REFILL_FETCH);
    r->pass = (struct refill_outcome){0};
    r->pass_bytes = 0;
    r->members_index = raft_members_now(n->core)->index;
    step_at(n, 0);
}

/* Starts a pass over the next band that is due, and returns false if there is none. */
static bool begin_band(struct node *n, bool urgent, uint64_t *due_at)
{
    struct refill *r = &n->refill;
    const struct duty *d = node__holding_next(n, urgent, due_at);
    if (!d) return false;
    enum refill_phase resumes = r->phase;
    begin_pass(n);
    r->band = (struct refill_band){
        .last = d->last, .serial = d->serial, .owed = d->owed, .excused = d->state == DUTY_EXCUSED, .resumes = resumes};
    r->cursor = d->first;
    for (size_t i = 0; i < d->corrupt.n; i++) {
        struct node_range bad = d->corrupt.v[i];
        if (log_is_live(n->log, (struct log_range){bad.index, bad.off, bad.n}))
            node__ranges_push(&r->halves, bad.index, bad.off, bad.n);
    }
    return true;
}

/* Bands that have lost a copy here come first, one by one, so that each counts again as soon as it is complete. */
static bool bands_come_first(struct node *n)
{
    uint64_t due_at;
    return node__refill_reached_goal(n) && (n->holding.losses_pending || node__holding_next(n, true, &due_at));
}

static void begin_fetch(struct node *n)
{
    struct refill *r = &n->refill;
    begin_pass(n);
    r->conclusive = node__refill_reached_goal(n);
    if (!r->announced)
        trace_info(n->trace, "node %" PRIu64 ": fetching %" PRIu64 " bytes of file data from the other members",
                   n->cfg.id, r->missing);
    r->announced = true;
}

static void count_step(struct node *n)
{
    struct refill *r = &n->refill;
    walk(n);
    if (r->cursor != UINT64_MAX) {
        set_missing(n, max_u64(r->missing, r->counted));
        step_at(n, now(n) + STEP_GAP_NS);
        return;
    }
    set_missing(n, r->counted);
    if (!r->missing) {
        enter(n, REFILL_DONE);
        r->last = (struct refill_outcome){0};
        summarize(n);
        if (!list_empty(&n->holding.incomplete)) step_at(n, 0);
        if (!r->filled) set_filled(n, true);
    } else if (!r->replaying && now(n) >= r->fetch_at && !bands_come_first(n)) {
        begin_fetch(n);
    } else { /* Reads and deletions reduce the count between two passes. */
        if (r->replaying) r->fetch_at = UINT64_MAX;
        r->count_at = now(n) + max_u64(RECOUNT_NS, RECOUNT_SHARE * (now(n) - r->phase_at));
        enter(n, REFILL_PAUSE);
        step_at(n, 0);
    }
}

/* A fenced node may need its data before a leader can be elected, so it replays only what it knows to be committed. */
static bool has_replayed(const struct node *n)
{
    struct raft_status status;
    if (node__refill_reached_goal(n)) return true;
    raft_status(n->core, &status);
    return status.standing != RAFT_VOTER && n->applied >= raft_known_commit(n->core);
}

static void pause_step(struct node *n)
{
    struct refill *r = &n->refill;
    if (r->requests || r->nstores) return; /* of a pass that a snapshot has interrupted */
    if (r->replaying && has_replayed(n)) {
        r->replaying = false;
        r->fetch_at = 0;
    }
    if (!r->conclusive && node__refill_reached_goal(n)) r->fetch_at = 0;
    uint64_t due = min_u64(r->count_at, r->fetch_at), band_due;
    if (r->count_at && bands_come_first(n)) {
        if (!n->holding.losses_pending) begin_band(n, true, &band_due);
        return;
    }
    if (now(n) < due) {
        if (begin_band(n, false, &band_due)) return;
        due = min_u64(due, band_due);
        step_at(n, r->conclusive ? due : min_u64(due, now(n) + POLL_NS));
        return;
    }
    enter(n, REFILL_COUNT);
    count_step(n);
}

static void done_step(struct node *n)
{
    uint64_t due;
    if (!begin_band(n, false, &due) && due != UINT64_MAX) step_at(n, due);
}

static void step(struct timer *t)
{
    struct node *n = t->arg;
    if (n->dead) return;
    if (n->in.active) { /* The state is about to be replaced. */
        step_at(n, now(n) + POLL_NS);
        return;
    }
    switch (n->refill.phase) {
    case REFILL_PAUSE:
        pause_step(n);
        break;
    case REFILL_COUNT:
        count_step(n);
        break;
    case REFILL_FETCH:
        fetch_step(n);
        break;
    case REFILL_DONE:
        done_step(n);
        break;
    }
}

/* ---- the interface ---- */

void node__refill_begin(struct node *n, uint64_t missing)
{
    struct refill *r = &n->refill;
    r->timer.fire = step;
    r->timer.arg = n;
    enter(n, REFILL_PAUSE);
    r->goal = max_u64(log_last(n->log), raft_known_commit(n->core));
    r->count_at = r->fetch_at = r->backoff_ns = r->waiting_since = 0;
    r->last = (struct refill_outcome){0};
    r->announced = false;
    r->replaying &= !missing; /* What a snapshot lacks was live at its index. */
    if (!r->fetched_bytes) r->begun_at = now(n);
    set_missing(n, missing);
    node__holding_begin(n);
    node__surplus_review(n, 0, UINT64_MAX);
    step_at(n, 0);
    set_filled(n, false);
}

void node__refill_start(struct node *n)
{
    n->refill.replaying = true;
    node__refill_begin(n, 0);
}

void node__refill_free(struct node *n)
{
    struct refill *r = &n->refill;
    clock_disarm(n->clock, &r->timer);
    for (uint32_t i = 0; i < REFILL_STORES; i++) blob_unref(r->stores[i].data);
    free(r->queue.v);
    free(r->halves.v);
    free(r->lost.v);
}

void node__refill_wake(struct node *n)
{
    struct refill *r = &n->refill;
    r->backoff_ns = 0;
    n->holding.woken_at = now(n);
    if (!list_empty(&n->holding.incomplete)) node__refill_poll(n);
    if ((r->phase == REFILL_FETCH && !r->band.last) || !r->missing) return;
    r->fetch_at = 0;
    step_at(n, 0);
}

void node__refill_poll(struct node *n)
{
    if (n->refill.phase == REFILL_PAUSE || n->refill.phase == REFILL_DONE) step_at(n, 0);
}

void node__refill_note_band_entry(struct node *n)
{
    struct refill *r = &n->refill;
    r->band_entries += r->band_entry_after != n->applied;
    r->band_entry_after = n->applied;
}

bool node__refill_waits_only_for(struct node *n, uint64_t id)
{
    const struct refill *r = &n->refill;
    const struct peer *p = node__peer(n, id);
    bool only = r->last.silent.n == 1 && r->last.silent.ids[0] == id && !r->last.no_space;
    return !r->filled && only && p && !p->up && any_peer_up(n);
}

bool node__refilling(const struct node *n) { return !n->refill.filled && n->refill.phase == REFILL_FETCH; }

uint64_t node__own_room(const struct node *n)
{
    uint64_t room = log_room(n->log); /* half of the free space */
    if (n->refill.filled) return room;
    /* With bands, new data can pass through the log of a node that has no space to keep it. */
    uint64_t passing = node__has_bands(n) ? min_u64(room, node_room_step(n)) : 0;
    return max_u64(passing, room - min_u64(room, n->refill.missing / 2));
}

void node__refill_status(const struct node *n, struct node_status *out)
{
    const struct refill *r = &n->refill;
    uint64_t elapsed_ms = (now(n) - r->phase_at) / NS_PER_MS;
    out->filled = r->filled;
    out->missing_bytes = r->missing;
    out->incoming_bytes = node__holding_incoming(n);
    if (r->phase == REFILL_FETCH && r->pass_bytes && elapsed_ms)
        out->refill_seconds = r->missing / max_u64(r->pass_bytes * (NS_PER_S / NS_PER_MS) / elapsed_ms, 1) + 1;
    if (r->last.no_space && !out->lacks_bytes) out->lacks_bytes = log_lacks(n->log, r->missing, 0);
    if (r->filled || out->nwaits) return;
    out->nwaits = r->last.silent.n;
    memcpy(out->waits_for, r->last.silent.ids, sizeof out->waits_for);
    out->waits_bytes = r->last.waiting_bytes;
}
