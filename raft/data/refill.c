/* refill.c - see refill.h.
 *
 * A lagging voter keeps voting while it waits for data that only an absent member may have. If it is still
 * installing its checkpoint and the cluster cannot commit without it, it stops waiting after about 10 seconds.
 *
 * A voter installs a checkpoint even if the file data does not fit, because commits may come to need it. Any other
 * follower first deletes data that the snapshot does not reference, and so does a voter without space for the
 * checkpoint itself. It keeps its log, vote and checkpoint, so a crash is safe.
 *
 * Suppose that A and B stored entry 100, B went down before it learned of the commit, and C installs a checkpoint. B
 * cannot supply that entry when it returns, because it does not know that it is committed. Such entries are the
 * checkpoint's newest, since nothing was committed without B, and the leader has at most 32 MiB in flight. A voter
 * therefore fetches the newest 64 MiB before the switch. One that lacks the space omits that, and relies on B to
 * keep the data, as it would after a thin entry.
 *
 * Batches and meta record the known commit index, so that a restarted node can still supply the last good copy of a
 * range. That index is not trusted after corruption.
 *
 * A node starts as not filled. The flag travels in each acknowledgement, so the leader never combines a new log
 * position with an old flag. */
#include <inttypes.h>

#include "raft/data/data_priv.h"
#include "raft/log/space/capacity.h"
#include "raft/log/stores/store_change.h"

#define STEP_ENTRIES  4096u
#define STEP_GAP_NS   (2 * NS_PER_MS)
#define REQUEST_BYTES (4u * MIB) /* each stored request costs a piece in memory, so a range is rarely split */
#define BURST_BYTES   (1u * MIB)
#define LIGHT_BURST   (32u * MIB) /* Beside a light load, a burst lasts this long, */
#define LIGHT_WINDOW  (2u * MIB)  /* and has this much in flight, or two requests. */
#define LIGHT_SHARE   16u         /* Clients that move less than this fraction of a burst's bytes are a light load. */
#define BUSY_NS       (200 * NS_PER_MS)
#define BUSY_READS    (256u * KIB) /* per second; fewer do not slow the refill down */
#define YIELD_FACTOR  4u           /* the longest pause after a burst, as a multiple of its duration */
#define YIELD_WEIGHT  2u           /* the pause lasts as long as fetching this many times the clients' bytes would */
#define YIELD_CODING  12u          /* the pause after a burst of coding, as a multiple of its duration */
#define YIELD_MAX_NS  (10 * NS_PER_S)
#define POLL_NS       (100 * NS_PER_MS)
#define RECOUNT_NS    (5 * NS_PER_S)
#define RECOUNT_SHARE 20u            /* repeated counts take at most this fraction of the time */
#define SILENCE_NS    (3 * NS_PER_S) /* a member may be connecting or restarting, so a shorter wait is not reported */
#define GIVE_UP_BYTES (16u * MIB)    /* A pass over a band ends when this much waits for silent members. */

static uint64_t now(const struct node_data *nd) { return clock_now(nd->clock); }

static void step_at(struct node_data *nd, uint64_t at) { clock_arm(nd->clock, &nd->refill.timer, at); }

static void set_filled(struct node_data *nd, bool filled)
{
    nd->refill.filled = filled;
    nd->host.set_filled(nd->host.arg, filled && !nd->omitted.last);
}

static void set_missing(struct node_data *nd, uint64_t bytes)
{
    nd->report->missing_bytes = nd->refill.missing = bytes;
}

/* The entries that the node had at its start may since have been truncated. */
bool data__refill_reached_goal(const struct node_data *nd)
{
    return data__view(nd).applied >= min_u64(nd->refill.goal, max_u64(log_last(nd->log), raft_known_commit(nd->core)));
}

/* ---- the walk ---- */

static void find_absent(void *ctx, uint32_t off, uint32_t len)
{
    struct node_data *nd = ctx;
    struct refill *r = &nd->refill;
    const struct log_read entry = {.index = r->cursor};
    const bool is_void = r->band.last && data__holding_distrusts(nd, r->band.last, off);
    for (uint32_t end = off + len, run; off < end; off += run) {
        bool here;
        run = log_run(nd->log, &entry, off, (uint32_t)min_u64(end - off, REQUEST_BYTES), &here);
        if (here && !is_void) continue;
        if (r->phase == REFILL_COUNT) {
            if (!r->counted) r->first_absent = r->cursor;
            r->counted += run;
            data__holding_lacks(nd, r->cursor);
        } else {
            data_ranges_push(&r->queue, r->cursor, off, run);
        }
    }
}

/* Visits entries until the step is used up or enough ranges are queued. */
static void walk(struct node_data *nd)
{
    struct refill *r = &nd->refill;
    uint64_t last = r->band.last ? r->band.last : data__view(nd).applied, wanted_until = r->band.last;
    struct data_share share = {.data = nd, .only_owed = !r->band.last};
    for (uint32_t i = 0; i < STEP_ENTRIES && r->queue.n < REPAIR_REQUESTS; i++) {
        r->cursor = log_next_payload(nd->log, r->cursor);
        if (r->cursor > last) {
            r->cursor = UINT64_MAX;
            return;
        }
        if (r->cursor > wanted_until && !data__owes(nd, r->cursor, &wanted_until)) {
            r->cursor = wanted_until + 1;
            continue;
        }
        data__share(&share, r->cursor, find_absent, nd);
        r->cursor++;
    }
}

static void enter(struct node_data *nd, enum refill_phase phase)
{
    struct refill *r = &nd->refill;
    r->phase = phase;
    r->phase_at = now(nd);
    r->cursor = r->from;
    r->counted = r->band.last = 0;
    r->queue.n = r->queue_at = 0;
    repair_cancel(nd->queue, REPAIR_REFILL);
}

/* ---- fetching ---- */

static void count_stored(struct node_data *nd, uint32_t bytes)
{
    struct refill *r = &nd->refill;
    r->pass_bytes += bytes;
    nd->report->fetched_bytes += bytes;
    if (r->band.last) data__holding_stored(nd, r->band.last, r->band.serial, bytes);
    if (r->band.last && !r->band.owed) return;
    r->last = (struct repair_tally){.lost_bytes = r->last.lost_bytes}; /* it is no longer stuck */
    r->waiting_since = 0;
    r->fetched_bytes += bytes;
    set_missing(nd, r->missing - min_u64(r->missing, bytes));
}

static void on_result(void *arg, const struct repair_result *result)
{
    struct node_data *nd = arg;
    struct refill *r = &nd->refill;
    struct node_range range = result->part.range;
    check(r->phase == REFILL_FETCH);
    repair_tally_add(&r->pass, result);
    if (result->outcome == REPAIR_STORED) count_stored(nd, range.n);
}

static bool lags(const struct node_data *nd)
{
    return data__view(nd).leader && raft_known_commit(nd->core) > log_last(nd->log);
}

/* Returns the bytes per second that clients read from all members. */
static uint64_t read_rate(struct node_data *nd)
{
    uint64_t rate = nd->report->read_rate;
    for (uint32_t slot = 0; slot < DATA_PEERS; slot++) {
        uint64_t id = nd->host.peer(nd->host.arg, slot).id;
        const struct node_report *report = id ? nd->host.report(nd->host.arg, id) : NULL;
        if (report) rate += report->read_rate;
    }
    return rate;
}

static bool pass_frees_space(const struct node_data *nd)
{
    struct band b;
    return nd->refill.band.last && data__band_at(nd, nd->refill.band.last, &b) && b.code.k > b.kept_code.k;
}

/* Returns the bytes that clients have written and read since the previous burst. */
static uint64_t client_traffic(struct node_data *nd)
{
    const struct refill *r = &nd->refill;
    uint64_t elapsed_us = min_u64(now(nd) - r->burst.ended_at, YIELD_MAX_NS) / NS_PER_US;
    return log_logged(nd->log) - r->burst.logged + read_rate(nd) * elapsed_us / (NS_PER_S / NS_PER_US);
}

static bool is_unhurried_coding(const struct node_data *nd) { return pass_frees_space(nd) && !log_tight(nd->log); }

/* The pause grows with the clients' writes and reads. A node whose log lags takes the longest, or it would need another
 * snapshot. Coding occupies all holders at once and is not urgent, so it also yields to clients that move few bytes. */
static void end_burst(struct node_data *nd)
{
    struct refill *r = &nd->refill;
    uint64_t took = min_u64(now(nd) - r->burst.begun_at, YIELD_MAX_NS), most = YIELD_FACTOR * r->burst.bytes;
    uint64_t traffic = client_traffic(nd);
    uint64_t owed = lags(nd) ? most : min_u64(YIELD_WEIGHT * traffic, most);
    if (traffic < r->burst.bytes && is_unhurried_coding(nd)) owed = YIELD_CODING * r->burst.bytes;
    r->burst.running = false;
    r->burst.ended_at = now(nd);
    r->burst.logged = log_logged(nd->log);
    r->burst.next_at = now(nd) + min_u64(took * owed / r->burst.bytes, YIELD_MAX_NS);
}

static void on_progress(void *arg)
{
    struct node_data *nd = arg;
    if (nd->refill.burst.running && !repair_load(nd->queue, REPAIR_REFILL).requests) end_burst(nd);
    step_at(nd, 0);
}

static bool is_busy(struct node_data *nd)
{
    struct refill *r = &nd->refill;
    if (r->seen_applied + r->band_entries < data__view(nd).applied) r->busy_until = now(nd) + BUSY_NS;
    r->seen_applied = data__view(nd).applied;
    r->band_entries = 0;
    return now(nd) < r->busy_until || lags(nd) || read_rate(nd) >= BUSY_READS;
}

/* With two requests in flight, one member reads its disk while the link carries the other's reply. */
static bool may_extend_burst(struct node_data *nd, struct repair_load load, uint32_t bytes)
{
    const uint64_t so_far = nd->refill.burst.bytes;
    if (so_far + bytes <= BURST_BYTES) return true;
    if (lags(nd) || is_unhurried_coding(nd) || client_traffic(nd) > so_far / LIGHT_SHARE) return false;
    return so_far + bytes <= LIGHT_BURST && (load.requests == 1 || load.request_bytes + bytes <= LIGHT_WINDOW);
}

/* An idle cluster gets a sliding window, and a busy one bursts with pauses. A light load allows long bursts. */
static bool window_allows(struct node_data *nd, uint32_t bytes)
{
    struct refill *r = &nd->refill;
    struct repair_load load = repair_load(nd->queue, REPAIR_REFILL);
    if (!repair_has_room(nd->queue, REPAIR_REFILL, bytes)) return false;
    bool busy = is_busy(nd);
    if (busy && load.requests) return may_extend_burst(nd, load, bytes);
    if (busy && now(nd) < r->burst.next_at) {
        step_at(nd, r->burst.next_at);
        return false;
    }
    /* What clients wrote long before the first burst is no reason for a pause. */
    if (!r->burst.running && now(nd) > r->burst.ended_at + YIELD_MAX_NS) r->burst.logged = log_logged(nd->log);
    r->burst.begun_at = now(nd);
    r->burst.bytes = load.request_bytes;
    return true;
}

static bool has_queued(const struct refill *r) { return r->queue_at < r->queue.n; }

static bool is_probing(const struct refill *r) { return r->band.last && r->band.probed; }

static bool is_optional(const struct refill *r) { return r->band.last && !r->band.owed; }

/* Returns how much more may be requested while space is left for new writes. Coding leaves none, or a full cluster
 * could not begin. */
static uint64_t space_allowance(const struct node_data *nd)
{
    if (is_probing(&nd->refill)) return UINT64_MAX;
    uint64_t room = min_u64(log_room(nd->log), LOG_CAPACITY_MAX);
    uint64_t bytes = 2 * (room - min_u64(room, pass_frees_space(nd) ? 0 : nd->cfg->log.segment_bytes));
    struct repair_load load = repair_load(nd->queue, REPAIR_REFILL);
    return bytes - min_u64(bytes, load.request_bytes + load.store_bytes);
}

/* A repair that can be completed may take that space too. */
static bool may_take_last_space(const struct node_data *nd)
{
    return !is_optional(&nd->refill) && !log_lacks(nd->log, nd->refill.missing, 0);
}

static void request_queued(struct node_data *nd, uint64_t allowance)
{
    struct refill *r = &nd->refill;
    for (; has_queued(r); r->queue_at++) {
        struct node_range next = r->queue.v[r->queue_at];
        if (!allowance || !window_allows(nd, next.n)) return;
        allowance -= min_u64(allowance, next.n);
        r->burst.running = true;
        r->burst.bytes += next.n;
        repair_submit(nd->queue, (struct repair_request){.cause = REPAIR_REFILL,
                                                         .range = next,
                                                         .leader = is_probing(r) ? r->band.probed : 0,
                                                         .spare_leader = is_busy(nd),
                                                         .replaces = log_is_parity(next.off),
                                                         .forwards = is_probing(r),
                                                         .probes = is_probing(r)});
    }
}

/* ---- the phases ---- */

static void summarize(struct node_data *nd)
{
    struct refill *r = &nd->refill;
    if (r->fetched_bytes)
        trace_info(nd->trace, "node %" PRIu64 ": fetched %" PRIu64 " bytes of file data in %" PRIu64 " s", nd->cfg->id,
                   r->fetched_bytes, (uint64_t)((now(nd) - r->begun_at) / NS_PER_S));
    r->fetched_bytes = 0;
    r->begun_at = now(nd);
}

static void report(struct node_data *nd)
{
    struct refill *r = &nd->refill;
    if (!r->pass.waiting_bytes || !r->waiting_since) r->waiting_since = r->pass.waiting_bytes ? now(nd) : 0;
    if (now(nd) < r->waiting_since + SILENCE_NS) r->pass.waiting_bytes = r->pass.silent.n = 0;
    if (r->pass.waiting_bytes && !r->last.waiting_bytes && !r->filled) repair_tally_warn(&r->pass, nd->cfg);
    if (r->pass.no_space && !r->last.no_space)
        trace_warn(nd->trace, "node %" PRIu64 ": no disk space for the remaining %" PRIu64 " bytes of file data",
                   nd->cfg->id, r->missing);
    r->last = r->pass;
}

static void end_fetch(struct node_data *nd)
{
    struct refill *r = &nd->refill;
    bool conclusive = r->conclusive && r->members_index == raft_members_now(nd->core)->index;
    bool exhausted = conclusive && !r->pass.waiting_bytes && !r->pass.no_space;
    if (conclusive) report(nd);
    r->backoff_ns = repair_backoff(r->backoff_ns, exhausted);
    r->fetch_at = now(nd) + r->backoff_ns;
    r->count_at = 0;
    enter(nd, REFILL_PAUSE);
    step_at(nd, 0);
    if (!exhausted) return;
    summarize(nd);
    if (!r->filled) set_filled(nd, true);
}

static void end_band(struct node_data *nd)
{
    struct refill *r = &nd->refill;
    enum pass_result result = r->pass.lost_bytes ? PASS_EXCUSED : PASS_COMPLETE;
    bool members_changed = r->members_index != raft_members_now(nd->core)->index;
    bool may_turn_up = r->pass.lost_bytes && (members_changed || log_may_regain_data(nd->log));
    if (r->pass.waiting_bytes || r->pass.no_space || may_turn_up) result = PASS_FAILED;
    data__holding_fetched(nd, r->band.last, r->band.serial, result);
    enter(nd, r->band.resumes);
    step_at(nd, result == PASS_FAILED ? now(nd) + STEP_GAP_NS : 0);
}

static bool any_peer_up(const struct node_data *nd)
{
    for (uint32_t i = 0; i < DATA_PEERS; i++)
        if (nd->host.peer(nd->host.arg, i).out) return true;
    return false;
}

/* A disk compacts dense segments only once it is fuller than a fetch may make it, so the fetch asks for that. Dropped
 * columns leave such segments too. Returns whether a repair waits for the compaction, which needs the last space. */
static bool make_room(struct node_data *nd)
{
    const struct refill *r = &nd->refill;
    struct band b;
    if (!is_optional(r) && log_compactable_bytes(nd->log)) return log_make_room(nd->log);
    if (r->band.last && data__band_at(nd, r->band.last, &b) && b.striped) log_make_room(nd->log);
    return false;
}

static void fetch_step(struct node_data *nd)
{
    struct refill *r = &nd->refill;
    if (r->queue_at == r->queue.n && r->cursor != UINT64_MAX) {
        r->queue.n = r->queue_at = 0;
        walk(nd);
    }
    uint64_t allowance = has_queued(r) ? space_allowance(nd) : UINT64_MAX;
    if (!allowance && make_room(nd))
        step_at(nd, now(nd) + POLL_NS);
    else if (!allowance && may_take_last_space(nd))
        allowance = UINT64_MAX;
    else
        r->pass.no_space |= !allowance && repair_idle(nd->queue, REPAIR_REFILL);
    bool cut_off =
        r->pass.waiting_bytes && (!any_peer_up(nd) || (r->band.last && r->pass.waiting_bytes > GIVE_UP_BYTES));
    bool outdated = r->band.last && !data__holding_wants(nd, r->band.last, r->band.serial);
    if (r->pass.no_space || cut_off || outdated || (!has_queued(r) && r->cursor == UINT64_MAX)) {
        if (!repair_idle(nd->queue, REPAIR_REFILL)) return;
        if (r->band.last)
            end_band(nd);
        else
            end_fetch(nd);
        return;
    }
    request_queued(nd, allowance);
    if (!has_queued(r)) step_at(nd, r->queue.n ? 0 : now(nd) + STEP_GAP_NS);
}

static void begin_pass(struct node_data *nd)
{
    struct refill *r = &nd->refill;
    enter(nd, REFILL_FETCH);
    r->pass = (struct repair_tally){0};
    r->pass_bytes = 0;
    r->members_index = raft_members_now(nd->core)->index;
    step_at(nd, 0);
}

/* Starts a pass over the next band that is due, and returns false if there is none. */
static bool begin_band(struct node_data *nd, bool urgent, uint64_t *due_at)
{
    struct refill *r = &nd->refill;
    const struct duty *d = data__holding_next(nd, urgent, due_at);
    if (!d) return false;
    if (log_adopts_store(nd->log)) {
        *due_at = now(nd) + POLL_NS;
        return false;
    }
    enum refill_phase resumes = r->phase;
    begin_pass(nd);
    r->band = (struct refill_band){.last = d->last, .serial = d->serial, .owed = d->owed, .resumes = resumes};
    if (d->in_doubt) r->band.probed = data__view(nd).leader;
    r->cursor = d->first;
    for (struct damage_item bad = {.range.index = d->first}; data__damage_next(nd, &bad, d->last, DAMAGE_CORRUPT);)
        data_ranges_push(&r->queue, bad.range.index, bad.range.off, bad.range.n);
    return true;
}

/* Bands that have lost a copy here come first, one by one, so that each counts again as soon as it is complete. */
static bool bands_come_first(struct node_data *nd)
{
    uint64_t due_at;
    if (log_adopts_store(nd->log)) return false;
    return data__refill_reached_goal(nd) && (nd->holding.losses_pending || data__holding_next(nd, true, &due_at));
}

static void begin_fetch(struct node_data *nd)
{
    struct refill *r = &nd->refill;
    begin_pass(nd);
    r->conclusive = data__refill_reached_goal(nd);
    if (!r->announced)
        trace_info(nd->trace, "node %" PRIu64 ": fetching %" PRIu64 " bytes of file data from the other members",
                   nd->cfg->id, r->missing);
    r->announced = true;
}

static void count_step(struct node_data *nd)
{
    struct refill *r = &nd->refill;
    walk(nd);
    if (r->cursor != UINT64_MAX) {
        set_missing(nd, max_u64(r->missing, r->counted));
        step_at(nd, now(nd) + STEP_GAP_NS);
        return;
    }
    set_missing(nd, r->counted);
    if (!r->missing) {
        enter(nd, REFILL_DONE);
        r->last = (struct repair_tally){0};
        summarize(nd);
        if (!list_empty(&nd->holding.incomplete)) step_at(nd, 0);
        if (!r->filled) set_filled(nd, true);
    } else if (!r->replaying && now(nd) >= r->fetch_at && !bands_come_first(nd) && !log_adopts_store(nd->log)) {
        begin_fetch(nd);
    } else { /* Reads and deletions reduce the count between two passes. */
        if (r->replaying) r->fetch_at = UINT64_MAX;
        r->count_at = now(nd) + max_u64(RECOUNT_NS, RECOUNT_SHARE * (now(nd) - r->phase_at));
        enter(nd, REFILL_PAUSE);
        step_at(nd, 0);
    }
}

/* A fenced node may need its data before a leader can be elected, so it replays only what it knows to be committed. */
static bool has_replayed(const struct node_data *nd)
{
    struct raft_status status;
    if (data__refill_reached_goal(nd)) return true;
    raft_status(nd->core, &status);
    return status.standing != RAFT_VOTER && data__view(nd).applied >= raft_known_commit(nd->core);
}

static void pause_step(struct node_data *nd)
{
    struct refill *r = &nd->refill;
    if (!repair_idle(nd->queue, REPAIR_REFILL)) return; /* of a pass that a snapshot has interrupted */
    if (r->replaying && has_replayed(nd)) {
        r->replaying = false;
        r->fetch_at = 0;
    }
    if (!r->conclusive && data__refill_reached_goal(nd)) r->fetch_at = 0;
    uint64_t due = log_adopts_store(nd->log) ? r->count_at : min_u64(r->count_at, r->fetch_at), band_due;
    if (r->count_at && bands_come_first(nd)) {
        if (!nd->holding.losses_pending) begin_band(nd, true, &band_due);
        return;
    }
    if (now(nd) < due) {
        if (begin_band(nd, false, &band_due)) return;
        due = min_u64(due, band_due);
        step_at(nd, r->conclusive ? due : min_u64(due, now(nd) + POLL_NS));
        return;
    }
    enter(nd, REFILL_COUNT);
    count_step(nd);
}

static void done_step(struct node_data *nd)
{
    uint64_t due;
    if (!begin_band(nd, false, &due) && due != UINT64_MAX) step_at(nd, due);
}

static void step(struct timer *t)
{
    struct node_data *nd = t->arg;
    if (data__view(nd).stopped) return;
    if (data__view(nd).receiving) { /* The state is about to be replaced. */
        step_at(nd, now(nd) + POLL_NS);
        return;
    }
    switch (nd->refill.phase) {
    case REFILL_PAUSE:
        pause_step(nd);
        break;
    case REFILL_COUNT:
        count_step(nd);
        break;
    case REFILL_FETCH:
        fetch_step(nd);
        break;
    case REFILL_DONE:
        done_step(nd);
        break;
    }
}

/* ---- the interface ---- */

void data__refill_init(struct node_data *nd)
{
    nd->refill.timer = (struct timer){.fire = step, .arg = nd};
    repair_set_client(nd->queue, REPAIR_REFILL,
                      (struct repair_client){.arg = nd, .result = on_result, .progress = on_progress});
}

void data_refill(struct node_data *nd, uint64_t missing)
{
    struct refill *r = &nd->refill;
    r->from = 0;
    enter(nd, REFILL_PAUSE);
    r->goal = max_u64(log_last(nd->log), raft_known_commit(nd->core));
    r->count_at = r->fetch_at = r->backoff_ns = r->waiting_since = 0;
    r->last = (struct repair_tally){0};
    r->announced = false;
    r->replaying &= !missing; /* What a snapshot lacks was live at its index. */
    if (!r->fetched_bytes) r->begun_at = now(nd);
    set_missing(nd, missing);
    data__holding_begin(nd);
    data__surplus_review(nd, 0, UINT64_MAX);
    step_at(nd, 0);
    set_filled(nd, false);
}

bool data__refill_resume(struct node_data *nd, uint64_t first)
{
    struct refill *r = &nd->refill;
    enum refill_phase *phase = r->band.last ? &r->band.resumes : &r->phase;
    if (*phase == REFILL_COUNT || *phase == REFILL_FETCH) return false;
    if (*phase == REFILL_DONE) r->begun_at = now(nd);
    r->from = *phase == REFILL_DONE ? first : min_u64(r->from, first);
    *phase = REFILL_PAUSE;
    r->count_at = r->fetch_at = r->backoff_ns = 0;
    r->filled = false;
    nd->report->complete = 0;
    step_at(nd, 0);
    return true;
}

void data__refill_recount(struct node_data *nd, uint64_t first)
{
    if (nd->refill.phase != REFILL_DONE) enter(nd, REFILL_PAUSE);
    check(data__refill_resume(nd, first));
    /* This runs while an entry is applied, where an event could make a leader step down. A fenced node never leads. */
    if (nd->surplus.fenced) set_filled(nd, false);
}

void data_start(struct node_data *nd)
{
    data__omitted_start(nd);
    nd->refill.replaying = true;
    data_refill(nd, 0);
}

void data__refill_free(struct node_data *nd)
{
    struct refill *r = &nd->refill;
    clock_disarm(nd->clock, &r->timer);
    free(r->queue.v);
}

void data_members_changed(struct node_data *nd)
{
    struct refill *r = &nd->refill;
    r->backoff_ns = 0;
    nd->holding.woken_at = now(nd);
    if (!list_empty(&nd->holding.incomplete)) data__refill_poll(nd);
    if ((r->phase == REFILL_FETCH && !r->band.last) || !r->missing) return;
    r->fetch_at = 0;
    step_at(nd, 0);
}

void data_space_returned(struct node_data *nd)
{
    if (nd->refill.last.no_space || nd->refill.pass.no_space) data_members_changed(nd);
}

void data__refill_poll(struct node_data *nd)
{
    if (nd->refill.phase == REFILL_PAUSE || nd->refill.phase == REFILL_DONE) step_at(nd, 0);
}

void data__refill_note_band_entry(struct node_data *nd)
{
    struct refill *r = &nd->refill;
    r->band_entries += r->band_entry_after != data__view(nd).applied;
    r->band_entry_after = data__view(nd).applied;
}

bool data_waits_only_for(struct node_data *nd, uint64_t id)
{
    const struct refill *r = &nd->refill;
    struct data_peer peer = data__peer(nd, id);
    bool only = r->last.silent.n == 1 && r->last.silent.ids[0] == id && !r->last.no_space;
    return !r->filled && only && peer.id && !peer.out && any_peer_up(nd);
}

bool data__refilling(const struct node_data *nd) { return !nd->refill.filled && nd->refill.phase == REFILL_FETCH; }

bool data_installing(const struct node_data *nd)
{
    return data__view(nd).receiving || now(nd) < data__view(nd).retry_at || data__refilling(nd);
}

uint64_t data_own_room(const struct node_data *nd)
{
    uint64_t room = log_room(nd->log); /* half of the free space */
    if (nd->refill.filled) return room;
    /* With bands, new data can pass through the log of a node that has no space to keep it. */
    uint64_t passing = data_has_bands(nd) ? min_u64(room, nd->cfg->log.segment_bytes) : 0;
    return max_u64(passing, room - min_u64(room, nd->refill.missing / 2));
}

void data__refill_status(const struct node_data *nd, struct node_status *out)
{
    const struct refill *r = &nd->refill;
    uint64_t elapsed_ms = (now(nd) - r->phase_at) / NS_PER_MS;
    out->filled = r->filled && (nd->cfg->witness || !nd->omitted.last);
    out->missing_bytes = r->missing;
    out->incoming_bytes = data__holding_incoming(nd);
    if (r->phase == REFILL_FETCH && r->pass_bytes && elapsed_ms)
        out->refill_seconds = r->missing / max_u64(r->pass_bytes * (NS_PER_S / NS_PER_MS) / elapsed_ms, 1) + 1;
    if (r->last.no_space && !out->lacks_bytes) out->lacks_bytes = log_lacks(nd->log, r->missing, 0);
    if (!r->filled && !out->nwaits) repair_tally_status(&r->last, out);
}
