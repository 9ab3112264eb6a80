/* node_scrub.c - the schedule and the phases of a scrub; see scrub.h. */
#include "raft/node/node_priv.h"

#include <inttypes.h>

#define DAY_S              (UINT64_C(24) * 3600)
#define DEFAULT_INTERVAL_S (7 * DAY_S)
#define DEFAULT_RATE       (UINT64_C(32) << 20)
#define RETRY_S            DAY_S /* the interval after a pass that left damage */
#define SLEEP_MAX_S        600u  /* the wall clock may be set while the node sleeps */
#define SAVE_NS            (10 * NS_PER_S)
#define START_NS           (2 * NS_PER_S) /* time for the peers to connect */
#define POLL_NS            (100 * NS_PER_MS)
#define TIMED_MIN_NS       (60 * NS_PER_S) /* A shorter sample says little about the disk. */
#define TIMED_MAX_NS       (DAY_S * NS_PER_S)
#define RENEWAL_WAIT_NS    (15 * NS_PER_S) /* for a checkpoint to start */

/* ---- the schedule ---- */

static uint64_t wall_seconds(const struct node *n)
{
    int64_t wall = clock_wall(n->clock);
    return max_u64(wall > 0 ? (uint64_t)wall / NS_PER_S : 0, 1);
}

/* Returns when the next pass is due, or 0 if none is scheduled. */
static uint64_t due(const struct node *n)
{
    const struct scrub_record *record = n->scrub.record;
    uint64_t interval = n->cfg.scrub.interval_s;
    if (interval == NODE_SCRUB_OFF) return 0;
    return record->since + (record->last.unrepaired ? min_u64(interval, RETRY_S) : interval);
}

static uint64_t pass_bytes(const struct node *n)
{
    struct log_stats stats;
    log_stats(n->log, &stats);
    return max_u64(min_u64(stats.live_bytes, stats.disk_bytes), stats.log_bytes) + stats.checkpoint_bytes;
}

/* Returns the bytes per second of a scheduled pass. A slow or busy disk, or small extents, keep it below the limit. */
static uint64_t achieved_rate(const struct node *n)
{
    const struct scrub *s = &n->scrub;
    if (s->timed_ns < TIMED_MIN_NS) return n->cfg.scrub.rate;
    return max_u64(min_u64(s->timed_bytes / (s->timed_ns / NS_PER_S), n->cfg.scrub.rate), 1);
}

static void warn_if_too_slow(struct node *n)
{
    uint64_t seconds = pass_bytes(n) / achieved_rate(n);
    if (n->scrub.warned || seconds <= n->cfg.scrub.interval_s) return;
    n->scrub.warned = true;
    trace_warn(n->trace,
               "scrub: a pass takes about %" PRIu64 " s at %" PRIu64 " bytes per second, but the interval is %" PRIu64
               " s; raise --scrub-rate if the disk allows it, or --scrub-interval",
               seconds, achieved_rate(n), n->cfg.scrub.interval_s);
}

static void step_in(struct node *n, uint64_t ns) { clock_arm(n->clock, &n->scrub.timer, clock_now(n->clock) + ns); }

static void save(struct node *n)
{
    n->scrub.saved_at = clock_now(n->clock);
    log_scrub_save(n->log);
}

/* A pass that replaces a running one inherits its repairs, which would otherwise appear in no summary. */
static void begin_pass(struct node *n)
{
    struct scrub *s = &n->scrub;
    s->requested = false;
    s->phase = SCRUB_META;
    s->nbatch = s->repair.nsuspects = s->repair.nlost = 0;
    s->repair.failed = (struct log_range){0};
    s->renewal.covers = 0;
    s->record->since = wall_seconds(n);
    s->record->end = log_last(n->log) + 1;
    s->record->at = s->next = (struct log_position){0};
    s->record->current.bytes = s->record->current.unrepaired = 0;
    trace_info(n->trace, "scrub: started");
    s->warned = false;
    warn_if_too_slow(n);
}

static void end_pass(struct node *n)
{
    struct scrub *s = &n->scrub;
    struct scrub_record *record = s->record;
    record->passes++;
    record->last_finished = wall_seconds(n);
    record->last_seconds = record->last_finished - min_u64(record->last_finished, record->since);
    record->last = record->current;
    record->current = (struct scrub_counts){0};
    record->end = s->rate = 0;
    save(n);
    trace_line(n->trace, record->last.repaired || record->last.unrepaired ? TRACE_WARN : TRACE_INFO,
               "scrub: checked %" PRIu64 " bytes; %" PRIu64 " ranges repaired, %" PRIu64 " not repaired",
               record->last.bytes, record->last.repaired, record->last.unrepaired);
    if (s->repair.nlost && n->sm.lost) n->sm.lost(n->sm.arg, s->repair.lost, s->repair.nlost);
}

static void await_schedule(struct node *n)
{
    struct scrub *s = &n->scrub;
    uint64_t now = wall_seconds(n);
    if (s->record->since > now) { /* the clock was set back */
        s->record->since = now;
        save(n);
    }
    uint64_t at = due(n), sleep_s = s->renewal.after ? 1 : SLEEP_MAX_S;
    if (at) sleep_s = min_u64(sleep_s, at - min_u64(at, now));
    s->requested = sleep_s == 0;
    step_in(n, sleep_s * NS_PER_S);
}

/* ---- replacing the checkpoint ---- */

static void pursue_renewal(struct node *n)
{
    struct scrub_renewal *renewal = &n->scrub.renewal;
    if (n->ckpt_index > renewal->after) renewal->after = 0;
    if (renewal->after) node__ckpt_request(n, renewal->after);
}

/* ---- the phases ---- */

void node__scrub_count_repairs(struct node *n, uint64_t count)
{
    n->scrub.record->current.repaired += count;
    n->scrub.record->repaired_total += count;
    n->repairs += count;
}

void node__scrub_continue(struct node *n)
{
    struct scrub *s = &n->scrub;
    uint64_t rate = s->rate ? s->rate : n->cfg.scrub.rate;
    uint64_t next = s->step_at + max_u64(s->verify.disk_bytes, DISK_BLOCK) * NS_PER_S / rate;
    s->busy = false;
    if (!s->rate && s->phase == SCRUB_DATA) s->timed_ns += max_u64(next, clock_now(n->clock)) - s->step_at;
    clock_arm(n->clock, &s->timer, next);
}

static uint64_t last_entry(const struct node *n) { return min_u64(n->scrub.record->end - 1, log_sure(n->log)); }

/* Before the log is applied, deleted data would look live, and the peers would report it as lost. Any entry
 * that the node had at its start may have freed data, even one after the end of a resumed pass. */
static bool must_wait(const struct node *n)
{
    if (n->scrub.repair.nsuspects && n->applied < min_u64(n->scrub.recovered, log_last(n->log))) return true;
    return node_installing(n) || min_u64(n->applied, log_durable(n->log)) < last_entry(n);
}

static void meta_checked(struct log_verify *v, bool intact)
{
    struct node *n = v->arg;
    if (!intact) {
        trace_warn(n->trace, "scrub: the file meta is damaged; rewriting it");
        node__scrub_count_repairs(n, 1);
    }
    save(n); /* not earlier, because that would overwrite the damage unnoticed */
    n->scrub.phase = SCRUB_DATA;
    node__scrub_continue(n);
}

static void batch_checked(struct log_verify *v, bool intact)
{
    struct node *n = v->arg;
    struct scrub *s = &n->scrub;
    for (uint32_t i = s->nbatch; !intact && i-- > 0;) s->repair.suspects[s->repair.nsuspects++] = s->batch[i];
    node__scrub_continue(n);
}

static void record_progress(struct node *n)
{
    struct scrub *s = &n->scrub;
    uint64_t bytes = 0;
    while (s->nbatch) bytes += s->batch[--s->nbatch].n;
    s->record->current.bytes += bytes;
    s->record->at = s->next;
    if (!s->rate) s->timed_bytes += bytes;
    if (s->timed_ns > TIMED_MAX_NS) {
        s->timed_ns /= 2;
        s->timed_bytes /= 2;
    }
    if (s->step_at < s->saved_at + SAVE_NS) return;
    save(n);
    warn_if_too_slow(n);
}

/* Data that has yet to arrive in a move is no damage. */
static void omit_unfetched(struct node *n)
{
    struct scrub *s = &n->scrub;
    uint64_t until;
    uint32_t kept = 0;
    if (!s->nbatch || node__owes(n, s->batch[0].index, &until)) return;
    for (const struct log_range *r = s->batch; r < s->batch + s->nbatch; r++)
        if (r->index > n->ckpt_index || log_has(n->log, r->index, r->off, r->n)) s->batch[kept++] = *r;
    s->nbatch = kept;
}

static void check_data(struct node *n)
{
    struct scrub *s = &n->scrub;
    record_progress(n);
    if (s->next.index > last_entry(n)) {
        s->phase = SCRUB_CHECKPOINT;
        s->verify.checkpoint = n->ckpt_index;
        s->verify.page = 0;
        node__scrub_continue(n);
        return;
    }
    uint64_t until; /* A restart replays the entries after the checkpoint, whoever holds their data. */
    if (node__keeps(n, s->next.index, &until) || s->next.index > n->ckpt_index)
        s->nbatch = log_list_used(n->log, &s->next, min_u64(until, last_entry(n)), s->batch);
    else
        s->next = (struct log_position){.index = min_u64(until, n->ckpt_index) + 1};
    omit_unfetched(n);
    s->verify.done = batch_checked;
    log_verify_ranges(n->log, &s->verify, s->batch, s->nbatch);
}

static void begin_settling(struct node *n)
{
    struct scrub *s = &n->scrub;
    if (s->renewal.needed) s->renewal.after = log_last(n->log);
    s->renewal.needed = false;
    s->renewal.deadline = clock_now(n->clock) + RENEWAL_WAIT_NS;
    s->phase = SCRUB_SETTLE;
}

static void checkpoint_checked(struct log_verify *v, bool intact)
{
    struct node *n = v->arg;
    struct scrub *s = &n->scrub;
    s->record->current.bytes += v->disk_bytes;
    if (!intact) {
        trace_warn(n->trace, "scrub: checkpoint %" PRIu64 " is damaged; writing a new one", v->checkpoint);
        s->renewal.needed = true;
        s->renewal.covers++;
        begin_settling(n);
    }
    node__scrub_continue(n);
}

static void check_checkpoint(struct node *n)
{
    n->scrub.verify.done = checkpoint_checked;
    if (log_verify_checkpoint(n->log, &n->scrub.verify)) return;
    begin_settling(n);
    node__scrub_continue(n);
}

/* Waits until the repairs would survive a restart. If that takes too long, the renewal continues after the pass. */
static void settle(struct node *n)
{
    struct scrub *s = &n->scrub;
    bool in_time = clock_now(n->clock) < s->renewal.deadline;
    step_in(n, POLL_NS);
    if (s->renewal.after ? in_time || n->ckpt : in_time && log_meta_damaged(n->log)) return;
    if (s->renewal.after || log_meta_damaged(n->log)) {
        trace_warn(n->trace, "scrub: the repairs cannot be completed without a quorum and free disk space");
        s->record->current.unrepaired += max_u64(s->renewal.covers, 1);
    } else {
        node__scrub_count_repairs(n, s->renewal.covers);
    }
    end_pass(n);
}

static void start_operation(struct node *n)
{
    struct scrub *s = &n->scrub;
    s->busy = true;
    s->step_at = clock_now(n->clock);
    s->verify.disk_bytes = 0;
    if (s->phase == SCRUB_META) {
        s->verify.done = meta_checked;
        log_verify_meta(n->log, &s->verify);
    } else if (s->repair.nsuspects) {
        node__scrub_repair(n);
    } else if (s->phase == SCRUB_DATA) {
        check_data(n);
    } else {
        check_checkpoint(n);
    }
}

static void step(struct timer *t)
{
    struct node *n = t->arg;
    struct scrub *s = &n->scrub;
    if (n->dead) return;
    pursue_renewal(n);
    if (s->requested) begin_pass(n);
    if (!s->record->end)
        await_schedule(n);
    else if (s->phase == SCRUB_SETTLE)
        settle(n);
    else if (must_wait(n))
        step_in(n, POLL_NS);
    else
        start_operation(n);
}

/* ---- the interface ---- */

uint64_t node_scrub(struct node *n, uint64_t rate)
{
    n->scrub.requested = true;
    n->scrub.rate = rate;
    if (!n->scrub.busy) step_in(n, 0);
    return n->scrub.record->passes + 1;
}

void node__scrub_status(const struct node *n, struct node_status *out)
{
    const struct scrub *s = &n->scrub;
    struct node_scrub_status *status = &out->scrub;
    *status =
        (struct node_scrub_status){.record = *s->record, .due = due(n), .running = s->requested || s->record->end};
    uint64_t estimate = pass_bytes(n);
    status->pass_seconds = estimate / achieved_rate(n);
    if (status->due) status->interval_s = n->cfg.scrub.interval_s;
    if (!s->record->end) return;
    status->waiting = must_wait(n);
    status->percent = (uint32_t)min_u64(s->record->current.bytes * 100 / (estimate + 1), 99);
}

void node__scrub_init(struct node *n)
{
    struct scrub *s = &n->scrub;
    if (!n->cfg.scrub.interval_s) n->cfg.scrub.interval_s = DEFAULT_INTERVAL_S;
    if (!n->cfg.scrub.rate) n->cfg.scrub.rate = DEFAULT_RATE;
    s->record = log_scrub_record(n->log);
    s->timer = (struct timer){.fire = step, .arg = n};
    s->verify.arg = n;
    s->next = s->record->at;
    s->recovered = log_last(n->log);
    s->renewal.needed = s->record->current.repaired > 0;
    if (!s->record->since) s->record->since = wall_seconds(n); /* the next election or entry saves it */
    if (n->cfg.scrub.interval_s == NODE_SCRUB_OFF) s->record->end = 0;
    step_in(n, START_NS);
}

void node__scrub_free(struct node *n)
{
    clock_disarm(n->clock, &n->scrub.timer);
    blob_unref(n->scrub.repair.copy);
}
