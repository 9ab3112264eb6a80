/* store_dir.c - the steps that examine one directory, one operation at a time.
 *
 *     each second:       PROBE, READ_MARKER, FIND_RETIRE, FIND_NEW
 *     failed, but `new`: TEST_REPAIR
 *     without a store:   LIST, CHECK_TAIL, RECONCILE if one was attached, or else RELEASE
 *     to accept data:    CREATE_MARKER, WRITE_MARKER, REMOVE_NEW
 *     unknown segments:  SYNC_SEGMENT, SCAN_SEGMENT
 *
 * log_open() runs the same steps with blocking calls, except for those that change the directory's files. */
#include <stdarg.h>
#include <stdio.h>

#include "base/format.h"
#include "raft/log/log_priv.h"

#define SCAN_PAGES    (16u * MIB / PAGE_BYTES) /* more than the largest batch */
#define REPAIR_PROBES 5u

void raft__store_dir_report(struct store_dir *d, enum log_disk_state problem, const char *format, ...)
{
    char note[STORE_NOTE_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(note, sizeof note, format, args);
    va_end(args);
    for (char *c = note; *c; c++)
        if ((uint8_t)*c < ' ') *c = '?';
    if (note[0] && strcmp(note, d->note) != 0)
        trace_line(d->log->trace, problem >= LOG_DISK_MISSING ? TRACE_WARN : TRACE_INFO, "log: store %s: %s", d->path,
                   note);
    d->problem = problem;
    d->advice = (struct disk_advice){0};
    memcpy(d->note, note, sizeof note);
}

void raft__store_dir_advise(struct store_dir *d, enum log_disk_state problem, enum disk_step step, const char *purpose,
                            const char *format, ...)
{
    static const char *const commands[DISK_STEPS] = {[DISK_STEP_ADD] = "quorumfs disk add",
                                                     [DISK_STEP_REPLACE] = "quorumfs disk replace",
                                                     [DISK_STEP_CONSENT] = "touch"};
    char cause[STORE_NOTE_MAX / 4];
    struct buf note = {0};
    va_list args;
    check(commands[step] != NULL);
    va_start(args, format);
    vsnprintf(cause, sizeof cause, format, args);
    va_end(args);
    buf_printf(&note, "%s; %s, run: ", cause, purpose);
    const struct disk_advice advice = {step, (uint32_t)strlen(cause), (uint32_t)note.n};
    buf_printf(&note, "%s ", commands[step]);
    for (const char *c = d->path; *c; c++)
        buf_printf(&note, "%s%c", strchr(" !\"#$&'()*;<>?[\\]^`{|}~", *c) ? "\\" : "", *c);
    raft__store_dir_report(d, problem, "%s%s", (const char *)note.p,
                           step == DISK_STEP_CONSENT ? "/" STORE_CONSENT : "");
    d->advice = advice;
    buf_free(&note);
}

/* A compaction may have copied data to this store, and must not delete the original now. */
static void distrust(struct store_dir *d)
{
    struct log *log = d->log;
    if (d->store->trusted) raft__stores_changed(log);
    d->store->trusted = false;
    if (log->gc.victim != SEG_NONE) log->gc.bad = true;
    raft__store_touch(log, d->store);
}

void raft__store_dir_detach(struct store_dir *d)
{
    raft__store_abandon_ops(d);
    d->step = STORE_IDLE;
    d->active = d->parked = false;
    d->nqueued = 0;
    d->check = NULL; /* It frees itself. */
    if (!d->store) return;
    raft__damage_record(d->log);
    distrust(d);
    d->store->readable = false;
    d->store->dir = NULL;
    d->store = NULL;
}

static void set_worn(struct store_dir *d, bool worn)
{
    if (d->store->worn != worn) raft__store_list_change(d->log, NULL);
    d->store->worn = worn;
}

void raft__store_dir_fail(struct store_dir *d, int err, const char *what)
{
    if (d->failed) return;
    d->failed = true;
    if (d->store && d->errors.read >= STORE_READ_ERRORS_MAX && !d->dead) set_worn(d, true);
    if (err == -EACCES)
        raft__store_dir_advise(d, LOG_DISK_FAILED, DISK_STEP_ADD, "to set its owner",
                               "the node's user may not write to it");
    else if (err == QE_CLUSTER)
        raft__store_dir_advise(d, LOG_DISK_FAILED, DISK_STEP_ADD, "to delete those writes and use it again",
                               "it has newer writes than the %s, so it is only read",
                               d->marker.cluster == d->log->meta.cluster ? "data directory" : "recovered cluster");
    else
        raft__store_dir_advise(d, LOG_DISK_FAILED, DISK_STEP_REPLACE,
                               "its data is being copied elsewhere. After mounting a new disk in its place",
                               "%s failed: %s", what, err_text(err));
    if (d->store) distrust(d);
}

/* The store may have the last copy of those writes, and nothing is deleted from it while it counts as failed. Only a
 * file `new` that is created after the warning allows that, because the operator also creates it for other faults. */
void raft__store_dir_forked(struct store_dir *d)
{
    if (d->warned_id == d->store->id && (d->failed || (d->has_new && !d->new_is_stale))) return;
    d->warned_id = d->store->id;
    d->new_is_stale = d->has_new;
    d->failed = false;
    raft__store_dir_fail(d, QE_CLUSTER, "the scan");
}

/* ---- choosing the next step ---- */

static bool needs_marker(const struct store_dir *d)
{
    const struct log *log = d->log;
    if (d->failed || log->stores.opening || raft__store_may_be_forked(d->store)) return false;
    return !d->active || d->marker.cluster != log->meta.cluster;
}

static bool may_scan(const struct store_dir *d)
{
    const struct log *log = d->log;
    if (log->stores.opening && !log->stores.scan_budget) return false;
    if (d->nqueued && d->store->scan_version > log->stores.list.saved) return false;
    return d->nqueued && !d->check && !raft__installing(log) && raft__trusted(log) >= d->scan_after;
}

/* The directory is released, so that the disk can be unmounted. */
static void end_if_empty(struct store_dir *d)
{
    struct store *store = d->store;
    if (!store || store->nsegs || !list_empty(&d->ops) || d->log->stores.opening) return;
    if (d->has_retire) {
        store->retired = true;
        raft__store_list_change(d->log, store);
        raft__store_dir_report(d, LOG_DISK_RETIRED, STORE_RETIRED);
    }
    if (!d->has_retire && !d->failed) return;
    store->trusted = false;                                               /* No data is affected. */
    if (store->readable) raft__store_set_expendable(d->log, store, true); /* All its files have been emptied. */
    raft__store_dir_detach(d);
    d->parked = !d->has_retire;
    d->parked_id = d->marker_err ? 0 : store->id;
}

static enum store_step choose(struct store_dir *d)
{
    end_if_empty(d);
    if (!d->store && !list_empty(&d->ops)) return STORE_IDLE;
    if (!d->store && d->open) return STORE_RELEASE;
    if (d->probe_due && !d->removed) return STORE_PROBE;
    if (!d->store) return STORE_IDLE;
    if (needs_marker(d)) return STORE_CREATE_MARKER;
    if (!may_scan(d)) return STORE_IDLE;
    return d->synced ? STORE_SCAN_SEGMENT : STORE_SYNC_SEGMENT;
}

/* ---- preparing it ---- */

static void prepare_named(struct store_dir *d, enum disk_op op, const char *name)
{
    d->io.op = op;
    snprintf(d->io.name, sizeof d->io.name, "%s", name);
}

static void prepare_pages(struct store_dir *d, enum disk_op op, const char *name, uint32_t first, uint32_t pages)
{
    prepare_named(d, op, name);
    raft__pages_reserve(&d->mem, pages);
    d->io.uncached = op == DISK_READ;
    d->io.durable = op == DISK_WRITE;
    d->io.off = (uint64_t)first * PAGE_BYTES;
    d->io.p = d->mem.p;
    d->io.n = pages * PAGE_BYTES;
}

static void prepare_marker(struct store_dir *d)
{
    const struct store *store = d->store;
    struct lineage lineage = d->marker.lineage;
    if (store->horizon && (d->marker.cluster != d->log->meta.cluster || d->warned_id == store->id))
        raft__lineage_add(&lineage, (struct former_cluster){d->log->next_no, store->horizon});
    d->marker = (struct store_marker){.id = store->id,
                                      .generation = store->generation + 1,
                                      .cluster = d->log->meta.cluster,
                                      .node = d->log->meta.node,
                                      .number = store->number,
                                      .lineage = lineage,
                                      .token = raft__hot_marker_token(d->log, store),
                                      .history = store->history};
    const struct history_row row = {(uint32_t)d->marker.generation, (uint32_t)(d->marker.token >> 32)};
    raft__history_add(&d->marker.history, row);
    prepare_pages(d, DISK_WRITE, LOG_STORE_MARKER, 0, STORE_MARKER_PAGES);
    raft__store_marker_put(d->mem.p, &d->marker);
}

static void prepare_segment(struct store_dir *d)
{
    char name[DISK_NAME_MAX];
    const struct seg *s = d->step == STORE_CHECK_TAIL ? raft__store_tail(d) : raft__store_scanning(d);
    raft__seg_name(name, PAGE_PAYLOAD, s->no);
    d->scan_page = d->step == STORE_CHECK_TAIL ? s->last_page : (uint32_t)max_u64(s->used, 1);
    if (d->step == STORE_SYNC_SEGMENT)
        prepare_named(d, DISK_SYNC, name);
    else if (d->step == STORE_CHECK_TAIL)
        prepare_pages(d, DISK_READ, name, d->scan_page, 1);
    else
        prepare_pages(d, DISK_READ, name, d->scan_page, (uint32_t)min_u64(s->pages - d->scan_page, SCAN_PAGES));
}

static void prepare(struct store_dir *d)
{
    d->io = (struct disk_io){.lane = DISK_LANE_LOG};
    switch (d->step) {
    case STORE_PROBE:
        d->io = (struct disk_io){.op = DISK_PROBE, .lane = DISK_LANE_LOG, .durable = d->create, .p = &d->probing};
        d->open = true;
        d->probe_due = d->hanging = false;
        break;
    case STORE_READ_MARKER:
        prepare_pages(d, DISK_READ, LOG_STORE_MARKER, 0, STORE_MARKER_PAGES);
        break;
    case STORE_FIND_RETIRE:
    case STORE_FIND_NEW:
        prepare_pages(d, DISK_READ, d->step == STORE_FIND_NEW ? LOG_STORE_NEW : LOG_STORE_RETIRE, 0, 1);
        break;
    case STORE_TEST_REPAIR:
        prepare_named(d, DISK_ALLOC, LOG_STORE_NEW);
        break;
    case STORE_LIST:
        buf_clear(&d->files);
        d->io = (struct disk_io){.op = DISK_LIST, .lane = DISK_LANE_LOG, .p = &d->files};
        break;
    case STORE_CREATE_MARKER:
        prepare_named(d, DISK_ALLOC, LOG_STORE_MARKER);
        d->io.off = (uint64_t)STORE_MARKER_PAGES * PAGE_BYTES;
        break;
    case STORE_WRITE_MARKER:
        prepare_marker(d);
        break;
    case STORE_REMOVE_NEW:
        prepare_named(d, DISK_REMOVE, LOG_STORE_NEW);
        break;
    case STORE_RELEASE:
        d->io.op = DISK_RELEASE;
        d->open = false;
        break;
    default:
        prepare_segment(d);
    }
}

/* A restart does not give a worn disk another chance. Mounting it again, or the file `new`, does. */
static void recall_wear(struct store_dir *d)
{
    if (d->log->cfg.stores.inspect) return;
    set_worn(d, d->store->was_worn && !d->has_new);
    d->store->was_worn = false;
    if (d->store->worn) raft__store_dir_fail(d, -EIO, "reading");
}

/* These steps replace pieces and segments, which a checkpoint must not be listing at that moment. */
static void run_memory_steps(struct store_dir *d)
{
    if (raft__ckpt_listing(d->log)) return;
    if (d->step == STORE_MATCH) {
        raft__store_match(d);
        d->tail_differs = false;
        d->step = d->store ? STORE_CHECK_TAIL : STORE_IDLE;
    }
    if (d->step == STORE_CHECK_TAIL && !raft__store_tail(d)) d->step = STORE_RECONCILE;
    if (d->step == STORE_RECONCILE) {
        raft__store_reconcile(d);
        recall_wear(d);
        d->step = STORE_IDLE;
    }
}

bool raft__store_dir_next(struct store_dir *d)
{
    if (d->busy || d->log->failed) return false;
    run_memory_steps(d);
    if (d->step == STORE_IDLE) d->step = choose(d);
    if (d->step == STORE_IDLE || d->step == STORE_MATCH || d->step == STORE_RECONCILE) return false;
    prepare(d);
    return true;
}

void raft__store_dir_advance(struct store_dir *d)
{
    if (!d->log->cfg.stores.inspect && raft__store_dir_next(d)) raft__store_control(d);
}

/* ---- results ---- */

static enum store_step gone(struct store_dir *d, int err)
{
    raft__store_dir_detach(d);
    raft__store_report_absent(d, err);
    return STORE_IDLE;
}

static enum store_step probed(struct store_dir *d, int64_t result)
{
    bool created = d->create;
    d->create = result == -ENOENT && !created && raft__store_may_create(d);
    d->probe_due |= d->create;
    if (d->create) return STORE_IDLE;
    if (result < 0) return gone(d, (int)result);
    d->probe = d->probing;
    return STORE_READ_MARKER;
}

static enum store_step marker_read(struct store_dir *d, int64_t result)
{
    struct store_marker found = {0};
    int err = result < 0 ? (int)result : raft__store_marker_get(d->mem.p, (uint64_t)result, &found);
    if (d->dead && result >= 0) log_look_again(d->log);
    d->errors.read += !d->dead && raft__is_media_error(result);
    d->dead = result < 0 && result != -ENOENT;
    if (d->store && d->dead) set_worn(d, false); /* A restart may well cure that, or else it notices it again. */
    if (!d->store) {
        d->marker = found;
        d->marker_err = err;
    } else if (result < 0 && result != -ENOENT) {
        raft__store_dir_fail(d, err, "reading");
    } else if (err ? d->marker_err == 0 : found.id != d->store->id || found.generation < d->valid_from) {
        return gone(d, -ESTALE);
    }
    return STORE_FIND_RETIRE;
}

/* Only the file's existence matters, and it may belong to another user. The door reports -ETIME for a file that is
 * older than the latest store at this path. If that store is absent, its disk has covered the file, which was meant for
 * an earlier one. */
static bool exists(const struct store_dir *d, int64_t result)
{
    if (result != -ETIME) return result >= 0 || result == -EACCES;
    const struct store *absent = raft__store_absent_from(d->log, d->path);
    return d->store || d->marker_err != -ENOENT || !absent || absent->retired;
}

/* The file takes over from a request, so that deleting it ends the retirement. */
static bool is_to_retire(struct store_dir *d, bool has_file)
{
    struct store *store = d->store ? d->store : raft__store_absent_from(d->log, d->path);
    if (!store || (!d->store && store->id != d->marker.id)) return has_file;
    if (has_file && !d->log->cfg.stores.inspect) raft__store_tell_to_retire(d->log, store, false);
    return has_file || store->told_to_retire;
}

static enum store_step found_retire(struct store_dir *d, bool found)
{
    bool changed = d->has_retire != found;
    d->has_retire = found;
    if (changed && d->store) {
        trace_info(d->log->trace, "log: store %s: %s", d->path,
                   found ? "moving its data to the other disks" : "no longer retiring");
        raft__store_touch(d->log, d->store);
    }
    return STORE_FIND_NEW;
}

static enum store_step try_again(struct store_dir *d)
{
    raft__store_dir_detach(d);
    d->failed = false;
    d->probe_due = true;
    return STORE_IDLE;
}

/* A file `new` that a failed disk could not remove counts again once it can be written. */
static enum store_step found_new(struct store_dir *d, bool found)
{
    bool appeared = found && !d->has_new;
    d->has_new = found;
    d->new_is_stale &= found;
    if (d->new_is_stale && d->failed) return STORE_REMOVE_NEW;
    if (d->failed && appeared) return try_again(d);
    if (d->failed && found && ++d->failed_probes % REPAIR_PROBES == 0) return STORE_TEST_REPAIR;
    if (d->store) return found && d->active && !d->failed ? STORE_REMOVE_NEW : STORE_IDLE;
    d->parked &= d->marker.id == d->parked_id;
    return d->parked ? STORE_IDLE : STORE_LIST;
}

static enum store_step marker_written(struct store_dir *d, int64_t result)
{
    if (result != (int64_t)d->io.n) {
        d->errors.write++;
        raft__store_dir_fail(d, result < 0 ? (int)result : -EIO, "a write");
        return STORE_IDLE;
    }
    if (d->step == STORE_CREATE_MARKER) return STORE_WRITE_MARKER;
    d->active = true;
    d->marker_err = 0;
    d->store->horizon = d->warned_id = 0;
    d->store->has_own_horizon = false;
    d->store->generation = d->valid_from = d->marker.generation;
    d->store->token = d->marker.token;
    d->store->history = d->marker.history;
    d->probe_due |= raft__hot_is_on(raft__hot(d->log)); /* It now tells whether the disk is slower. */
    raft__store_list_change(d->log, d->store);
    return d->has_new ? STORE_REMOVE_NEW : STORE_IDLE;
}

static enum store_step next_step(struct store_dir *d, int64_t result)
{
    struct page_tag tag;
    switch (d->step) {
    case STORE_PROBE:
        return probed(d, result);
    case STORE_READ_MARKER:
        return marker_read(d, result);
    case STORE_FIND_RETIRE:
        return found_retire(d, is_to_retire(d, exists(d, result)));
    case STORE_FIND_NEW:
        return found_new(d, exists(d, result));
    case STORE_TEST_REPAIR:
        return exists(d, result) ? try_again(d) : STORE_IDLE;
    case STORE_LIST:
        return result < 0 ? gone(d, (int)result) : STORE_MATCH;
    case STORE_CHECK_TAIL:
        d->tail_differs =
            result == PAGE_BYTES &&
            !raft__page_check(d->mem.p, PAGE_PAYLOAD, raft__store_file_number(d->io.name), d->scan_page, &tag);
        return STORE_RECONCILE;
    case STORE_CREATE_MARKER:
    case STORE_WRITE_MARKER:
        return marker_written(d, result);
    case STORE_REMOVE_NEW:
        if (result >= 0) d->has_new = d->new_is_stale = false;
        return STORE_IDLE;
    case STORE_SYNC_SEGMENT: /* A killed process may have left data that only the page cache holds. */
        if (result < 0) raft__store_dir_fail(d, (int)result, "a write");
        d->synced = true;
        return STORE_IDLE;
    case STORE_SCAN_SEGMENT:
        raft__store_scan(d, result);
        return STORE_IDLE;
    default:
        return STORE_IDLE;
    }
}

void raft__store_dir_result(struct store_dir *d, int64_t result)
{
    d->busy = false;
    d->step = next_step(d, result);
}
