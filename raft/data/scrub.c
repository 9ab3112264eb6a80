/* scrub.c - the schedule and the phases of a scrub; see scrub.h.
 *
 * A scrub follows log addresses rather than files or segments. It therefore reads shared data once and mostly in
 * disk order, notices missing data, and has a position that stays valid across compaction and restarts.
 *
 * Durable pages are never rewritten, so a repair goes to a payload segment. Recovery would still find the damaged
 * log page, so a pass that finds damaged pages ends with a new checkpoint. Pages without live data or entry contents
 * are not checked. */
#include "raft/data/data_priv.h"

#include <inttypes.h>

#include "raft/data/vacancy.h"
#include "raft/log/damage/redundancy.h"

#define DAY_S           (UINT64_C(24) * 3600)
#define RETRY_S         DAY_S /* the interval after a pass that left damage */
#define SLEEP_MAX_S     600u  /* the wall clock may be set while the node sleeps */
#define SAVE_NS         (10 * NS_PER_S)
#define START_NS        (2 * NS_PER_S) /* time for the peers to connect */
#define LOGGED_FAILURES 100u
#define POLL_NS         (100 * NS_PER_MS)
#define TIMED_MIN_NS    (60 * NS_PER_S) /* A shorter sample says little about the disk. */
#define TIMED_MAX_NS    (DAY_S * NS_PER_S)
#define RENEWAL_WAIT_NS (15 * NS_PER_S) /* for a checkpoint to start */

/* ---- the schedule ---- */

static uint64_t wall_seconds(const struct node_data *nd)
{
    int64_t wall = clock_wall(nd->clock);
    return max_u64(wall > 0 ? (uint64_t)wall / NS_PER_S : 0, 1);
}

/* Returns when the next pass is due, or 0 if none is scheduled. */
static uint64_t due(const struct node_data *nd)
{
    const struct scrub_record *record = nd->scrub.record;
    uint64_t interval = nd->cfg->scrub.interval_s;
    if (interval == NODE_SCRUB_OFF) return 0;
    return record->since + (record->last.unrepaired ? min_u64(interval, RETRY_S) : interval);
}

static uint64_t pass_bytes(const struct node_data *nd)
{
    struct log_stats stats;
    log_stats(nd->log, &stats);
    return max_u64(min_u64(stats.live_bytes, stats.disk_bytes), stats.log_bytes) + stats.checkpoint_bytes;
}

/* Returns the bytes per second of a scheduled pass. A slow or busy disk, or small extents, keep it below the limit. */
static uint64_t achieved_rate(const struct node_data *nd)
{
    const struct scrub *s = &nd->scrub;
    if (s->timed_ns < TIMED_MIN_NS) return nd->cfg->scrub.rate;
    return max_u64(min_u64(s->timed_bytes / (s->timed_ns / NS_PER_S), nd->cfg->scrub.rate), 1);
}

static void warn_if_too_slow(struct node_data *nd)
{
    uint64_t seconds = pass_bytes(nd) / achieved_rate(nd);
    if (nd->scrub.warned || seconds <= nd->cfg->scrub.interval_s) return;
    nd->scrub.warned = true;
    trace_warn(nd->trace,
               "scrub: a pass takes about %" PRIu64 " s at %" PRIu64 " bytes per second, but the interval is %" PRIu64
               " s; raise --scrub-rate if the disk allows it, or --scrub-interval",
               seconds, achieved_rate(nd), nd->cfg->scrub.interval_s);
}

static void step_in(struct node_data *nd, uint64_t ns)
{
    clock_arm(nd->clock, &nd->scrub.timer, clock_now(nd->clock) + ns);
}

static void save(struct node_data *nd)
{
    nd->scrub.saved_at = clock_now(nd->clock);
    log_scrub_save(nd->log);
}

/* A pass that replaces a running one inherits its repairs, which would otherwise appear in no summary. */
static void begin_pass(struct node_data *nd)
{
    struct scrub *s = &nd->scrub;
    s->requested = false;
    s->phase = SCRUB_META;
    s->nbatch = 0;
    s->repair.due = false;
    s->repair.only_lost = true;
    s->repair.forgotten = false;
    s->repair.last_failed = (struct node_range){0};
    s->renewal.covers = 0;
    s->record->since = wall_seconds(nd);
    s->record->end = log_last(nd->log) + 1;
    s->record->at = s->next = (struct log_position){0};
    s->record->current.bytes = s->record->current.unrepaired = 0;
    log_look_again(nd->log);
    trace_info(nd->trace, "scrub: started");
    s->warned = false;
    warn_if_too_slow(nd);
}

/* Returns whether all that the pass could not repair has since been deleted or found again. */
static bool damage_is_gone(const struct node_data *nd)
{
    return nd->scrub.repair.only_lost && !data__damage_next(nd, &(struct damage_item){0}, UINT64_MAX, DAMAGE_ANY);
}

static void end_pass(struct node_data *nd)
{
    struct scrub *s = &nd->scrub;
    struct scrub_record *record = s->record;
    record->passes++;
    record->last_finished = wall_seconds(nd);
    record->last_seconds = record->last_finished - min_u64(record->last_finished, record->since);
    if (damage_is_gone(nd)) record->current.unrepaired = 0;
    record->last = record->current;
    record->current = (struct scrub_counts){0};
    record->end = s->rate = 0;
    s->requested = s->repair.forgotten;
    save(nd);
    trace_line(nd->trace, record->last.repaired || record->last.unrepaired ? TRACE_WARN : TRACE_INFO,
               "scrub: checked %" PRIu64 " bytes; %" PRIu64 " ranges repaired, %" PRIu64 " not repaired",
               record->last.bytes, record->last.repaired, record->last.unrepaired);
}

static void await_schedule(struct node_data *nd)
{
    struct scrub *s = &nd->scrub;
    uint64_t now = wall_seconds(nd);
    if (s->record->since > now) { /* the clock was set back */
        s->record->since = now;
        save(nd);
    }
    uint64_t at = due(nd), sleep_s = s->renewal.after ? 1 : SLEEP_MAX_S;
    if (at) sleep_s = min_u64(sleep_s, at - min_u64(at, now));
    s->requested = sleep_s == 0;
    step_in(nd, sleep_s * NS_PER_S);
}

/* ---- replacing the checkpoint ---- */

static void pursue_renewal(struct node_data *nd)
{
    struct scrub_renewal *renewal = &nd->scrub.renewal;
    if (data__view(nd).checkpoint > renewal->after) renewal->after = 0;
    if (renewal->after) nd->host.request_checkpoint(nd->host.arg, renewal->after);
}

/* ---- the phases ---- */

static void count_repairs(struct node_data *nd, uint64_t count)
{
    nd->scrub.record->current.repaired += count;
    nd->scrub.record->repaired_total += count;
    nd->repairs += count;
}

static void proceed(struct node_data *nd)
{
    struct scrub *s = &nd->scrub;
    uint64_t rate = s->rate ? s->rate : nd->cfg->scrub.rate;
    uint64_t next = s->step_at + max_u64(s->verify.disk_bytes, DISK_BLOCK) * NS_PER_S / rate;
    s->busy = false;
    if (!s->rate && s->phase == SCRUB_DATA) s->timed_ns += max_u64(next, clock_now(nd->clock)) - s->step_at;
    clock_arm(nd->clock, &s->timer, next);
}

static uint64_t last_entry(const struct node_data *nd) { return min_u64(nd->scrub.record->end - 1, log_sure(nd->log)); }

/* Before the log is applied, deleted data would look live, and the peers would report it as lost. Any entry
 * that the node had at its start may have freed data, even one after the end of a resumed pass. */
static bool must_wait(const struct node_data *nd)
{
    const bool asks_peers = nd->scrub.repair.due || nd->scrub.phase == SCRUB_VACANT;
    if (asks_peers && data__view(nd).applied < min_u64(nd->scrub.recovered, log_last(nd->log))) return true;
    return data_installing(nd) || min_u64(data__view(nd).applied, log_durable(nd->log)) < last_entry(nd);
}

static void meta_checked(struct log_verify *v, bool intact)
{
    struct node_data *nd = v->arg;
    if (!intact) {
        trace_warn(nd->trace, "scrub: the file meta is damaged; rewriting it");
        count_repairs(nd, 1);
    }
    save(nd); /* not earlier, because that would overwrite the damage unnoticed */
    nd->scrub.phase = SCRUB_DATA;
    proceed(nd);
}

static void batch_checked(struct log_verify *v, bool intact)
{
    struct node_data *nd = v->arg;
    nd->scrub.repair.due = !intact;
    count_repairs(nd, v->wrong_copies);
    proceed(nd);
}

static void record_progress(struct node_data *nd)
{
    struct scrub *s = &nd->scrub;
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
    save(nd);
    warn_if_too_slow(nd);
}

/* Data that has yet to arrive in a move or a change of code, or that a thin entry has left out, is no damage. */
static void omit_unfetched(struct node_data *nd)
{
    struct scrub *s = &nd->scrub;
    uint64_t until;
    uint32_t kept = 0;
    if (!s->nbatch || (data__owes(nd, s->batch[0].index, &until) && until >= s->batch[s->nbatch - 1].index)) return;
    for (const struct log_range *r = s->batch; r < s->batch + s->nbatch; r++)
        if (log_has(nd->log, r->index, r->off, r->n) || data__owes(nd, r->index, &until)) s->batch[kept++] = *r;
    s->nbatch = kept;
}

static void check_vacant(struct node_data *nd)
{
    struct scrub *s = &nd->scrub;
    struct ranges vacant = {0};
    s->next.index = data__vacant_ranges(nd, s->next.index, last_entry(nd), &vacant);
    s->verify.disk_bytes = data_ranges_bytes(&vacant);
    for (size_t i = 0; i < vacant.n; i++)
        repair_submit(nd->queue,
                      (struct repair_request){.cause = REPAIR_SCRUB, .range = vacant.v[i], .forwards = true});
    free(vacant.v);
    if (vacant.n) return;
    if (s->next.index > last_entry(nd)) {
        s->phase = SCRUB_CHECKPOINT;
        s->verify.checkpoint = data__view(nd).checkpoint;
        s->verify.page = 0;
    }
    proceed(nd);
}

static void check_data(struct node_data *nd)
{
    struct scrub *s = &nd->scrub;
    record_progress(nd);
    if (s->next.index > last_entry(nd)) {
        s->phase = SCRUB_VACANT;
        s->next = (struct log_position){0}; /* The record stays at the end, so a restart repeats only this phase. */
        proceed(nd);
        return;
    }
    struct data_share share = {.data = nd, .only_owed = true}; /* A new share is read before it is confirmed. */
    const struct log_lister lister = {data__share, &share};
    uint64_t until; /* A restart replays the entries after the checkpoint, whoever holds their data. */
    if (data__keeps(nd, s->next.index, &until) || s->next.index > data__view(nd).checkpoint)
        s->nbatch = log_list_used(nd->log, lister, &s->next, min_u64(until, last_entry(nd)), s->batch);
    else
        s->next = (struct log_position){.index = min_u64(until, data__view(nd).checkpoint) + 1};
    omit_unfetched(nd);
    s->verify.done = batch_checked;
    log_verify_ranges(nd->log, &s->verify, s->batch, s->nbatch);
}

static void begin_settling(struct node_data *nd)
{
    struct scrub *s = &nd->scrub;
    if (s->renewal.needed) s->renewal.after = log_last(nd->log);
    s->renewal.needed = false;
    s->renewal.deadline = clock_now(nd->clock) + RENEWAL_WAIT_NS;
    s->phase = SCRUB_SETTLE;
}

static void checkpoint_checked(struct log_verify *v, bool intact)
{
    struct node_data *nd = v->arg;
    struct scrub *s = &nd->scrub;
    s->record->current.bytes += v->disk_bytes;
    if (!intact) {
        trace_warn(nd->trace, "scrub: checkpoint %" PRIu64 " is damaged; writing a new one", v->checkpoint);
        s->renewal.needed = true;
        s->renewal.covers++;
        begin_settling(nd);
    }
    proceed(nd);
}

static void check_checkpoint(struct node_data *nd)
{
    nd->scrub.verify.done = checkpoint_checked;
    if (log_verify_checkpoint(nd->log, &nd->scrub.verify)) return;
    begin_settling(nd);
    proceed(nd);
}

/* Waits until the repairs would survive a restart. If that takes too long, the renewal continues after the pass. */
static void settle(struct node_data *nd)
{
    struct scrub *s = &nd->scrub;
    bool in_time = clock_now(nd->clock) < s->renewal.deadline;
    step_in(nd, POLL_NS);
    if (s->renewal.after ? in_time || data__view(nd).checkpointing : in_time && log_meta_damaged(nd->log)) return;
    if (s->renewal.after || log_meta_damaged(nd->log)) {
        trace_warn(nd->trace, "scrub: the repairs cannot be completed without a quorum and free disk space");
        s->repair.only_lost = false;
        s->record->current.unrepaired += max_u64(s->renewal.covers, 1);
    } else {
        count_repairs(nd, s->renewal.covers);
    }
    end_pass(nd);
}

/* ---- repairing a batch ---- */

static bool is_live(const struct node_data *nd, struct node_range r)
{
    return log_is_live(nd->log, (struct log_range){r.index, r.off, r.n});
}

static bool is_absent(const struct node_data *nd, struct node_range r)
{
    const struct log_read entry = {.index = r.index};
    bool here = false;
    for (uint32_t at = 0; at < r.n && !here;) at += log_run(nd->log, &entry, r.off + at, r.n - at, &here);
    return !here;
}

/* Only damaged pages need a new checkpoint, which keeps a start from reading them. */
static bool needs_repair(void *arg, struct node_range damaged)
{
    struct node_data *nd = arg;
    uint64_t until;
    if (nd->scrub.phase == SCRUB_VACANT) return is_live(nd, damaged);
    bool wanted = is_live(nd, damaged) && data__keeps(nd, damaged.index, &until) && !data__share_excludes(nd, damaged),
         replayed = damaged.index > data__view(nd).checkpoint;
    if (is_absent(nd, damaged)) return wanted;
    nd->scrub.renewal.needed |= wanted || replayed;
    nd->scrub.renewal.covers += !wanted && replayed;
    return wanted;
}

/* Absent data that the refill has no space for is no damage. The node reports it as missing, and fetches it later. */
static bool awaits_refill(const struct node_data *nd, const struct repair_result *result)
{
    return result->outcome == REPAIR_NO_SPACE && !result->part.corrupt && !nd->refill.filled;
}

static void on_result(void *arg, const struct repair_result *result)
{
    static const char *const reasons[] = {
        [REPAIR_NO_SPACE] = "there is no space for a new copy",
        [REPAIR_LOST] = "no member has a good copy",
        [REPAIR_WAITING] = "a member that may have a good copy does not answer",
    };
    struct node_data *nd = arg;
    struct scrub_repair *r = &nd->scrub.repair;
    struct node_range range = result->part.range;
    if (result->outcome == REPAIR_STORED) count_repairs(nd, 1);
    if (!reasons[result->outcome] || !is_live(nd, range)) return;
    if (result->outcome != REPAIR_LOST && !result->part.corrupt && !result->part.forwards)
        data__holding_damaged(nd, range.index, 0);
    if (awaits_refill(nd, result)) return;
    r->only_lost &= result->outcome == REPAIR_LOST;
    r->reason = reasons[result->outcome];
    data_ranges_add(&r->failed, range.index, range.off, range.n);
}

/* Adjacent failures count as one range. */
static void on_progress(void *arg)
{
    struct node_data *nd = arg;
    struct scrub_repair *r = &nd->scrub.repair;
    if (!repair_idle(nd->queue, REPAIR_SCRUB)) return;
    data_ranges_join(&r->failed);
    for (size_t i = 0; i < r->failed.n; i++) {
        struct node_range range = r->failed.v[i], last = r->last_failed;
        r->last_failed = range;
        if (last.index == range.index && last.off + last.n == range.off) continue;
        if (nd->scrub.record->current.unrepaired++ < LOGGED_FAILURES)
            trace_warn(nd->trace, "scrub: cannot repair entry %" PRIu64 " at byte %u: %s", range.index, range.off,
                       r->reason);
    }
    r->failed.n = 0;
    proceed(nd);
}

static void repair_batch(struct node_data *nd)
{
    struct scrub *s = &nd->scrub;
    check(s->nbatch > 0);
    s->repair.due = false;
    for (const struct log_range *r = s->batch; r < s->batch + s->nbatch; r++)
        repair_submit(nd->queue, (struct repair_request){.cause = REPAIR_SCRUB, .range = {r->index, r->off, r->n}});
}

/* ---- the steps ---- */

static void start_operation(struct node_data *nd)
{
    struct scrub *s = &nd->scrub;
    s->busy = true;
    s->step_at = clock_now(nd->clock);
    s->verify.disk_bytes = 0;
    if (s->phase == SCRUB_META) {
        s->verify.done = meta_checked;
        log_verify_meta(nd->log, &s->verify);
    } else if (s->repair.due) {
        repair_batch(nd);
    } else if (s->phase == SCRUB_DATA) {
        check_data(nd);
    } else if (s->phase == SCRUB_VACANT) {
        check_vacant(nd);
    } else {
        check_checkpoint(nd);
    }
}

static void step(struct timer *t)
{
    struct node_data *nd = t->arg;
    struct scrub *s = &nd->scrub;
    if (data__view(nd).stopped) return;
    pursue_renewal(nd);
    if (s->requested) begin_pass(nd);
    if (!s->record->end)
        await_schedule(nd);
    else if (s->phase == SCRUB_SETTLE)
        settle(nd);
    else if (must_wait(nd))
        step_in(nd, POLL_NS);
    else
        start_operation(nd);
}

/* ---- the interface ---- */

uint64_t data_scrub(struct node_data *nd, uint64_t rate)
{
    nd->scrub.requested = true;
    nd->scrub.rate = rate;
    if (!nd->scrub.busy) step_in(nd, 0);
    return nd->scrub.record->passes + 1;
}

void data__scrub_review(struct node_data *nd)
{
    struct scrub *s = &nd->scrub;
    if (s->record->end || !s->record->last.unrepaired || !damage_is_gone(nd)) return;
    s->record->last.unrepaired = 0;
    save(nd);
}

void data__scrub_status(const struct node_data *nd, struct node_status *out)
{
    const struct scrub *s = &nd->scrub;
    struct node_scrub_status *status = &out->scrub;
    *status =
        (struct node_scrub_status){.record = *s->record, .due = due(nd), .running = s->requested || s->record->end};
    uint64_t estimate = pass_bytes(nd);
    status->pass_seconds = estimate / achieved_rate(nd);
    if (status->due) status->interval_s = nd->cfg->scrub.interval_s;
    if (!s->record->end) return;
    status->waiting = must_wait(nd);
    status->percent = (uint32_t)min_u64(s->record->current.bytes * 100 / (estimate + 1), 99);
}

void data__scrub_init(struct node_data *nd)
{
    struct scrub *s = &nd->scrub;
    s->record = log_scrub_record(nd->log);
    s->timer = (struct timer){.fire = step, .arg = nd};
    s->verify.arg = nd;
    repair_set_client(nd->queue, REPAIR_SCRUB, (struct repair_client){nd, needs_repair, on_result, on_progress});
    s->next = s->record->at;
    s->recovered = log_last(nd->log);
    s->renewal.needed = s->record->current.repaired > 0;
    if (!s->record->since) s->record->since = wall_seconds(nd); /* the next election or entry saves it */
    if (nd->cfg->scrub.interval_s == NODE_SCRUB_OFF) s->record->end = 0;
    /* The record does not say which ranges are damaged, and they count as copies until they are found again. */
    bool has_damage = s->record->last.unrepaired || log_was_restored(nd->log) || log_corrupt_byte(nd->log).index;
    s->requested = due(nd) && !s->record->end && has_damage;
    s->repair.forgotten = s->record->current.unrepaired > 0;
    step_in(nd, START_NS);
}

void data__scrub_free(struct node_data *nd)
{
    clock_disarm(nd->clock, &nd->scrub.timer);
    free(nd->scrub.repair.failed.v);
}
