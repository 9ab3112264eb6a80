/* log_seg.c - segment files: where fresh ones come from and where spent ones go.
 *
 * A fresh segment is a spare renamed (pre-written, so that writes in place change no file system metadata) or, with no
 * spare ready or for large batches, a file allocated on the spot.
 * A spent one becomes a spare under its old number, or is removed where
 * there are spares enough: a checkpoint sets several free at once, and what is removed then has to be made, and written
 * twice, soon after. Numbers only rise and a spare's number is that of its former life, so the next number is above all
 * that any stale page was sealed with.
 *
 * On a full disk the log goes on in two spares, because a checkpoint in one frees the other. File data would keep them for
 * good, so the writes that are in flight when the disk fills up get further spares, the *cushion*. It is a part of the
 * space that the log would otherwise keep free.
 *
 * Full is a disk that tells of too little space, and one that gives none, whatever it tells: quotas do not show there.
 *
 * Spares are zeroed in small steps, because one large write would stall the log on all nodes at once. */
#include <stdio.h>

#include "raft/log/log_priv.h"
#include "raft/log/space/drop.h"
#include "raft/log/space/margin.h"

#define MARGIN_NS (3 * NS_PER_S)

struct seg_op {
    struct disk_io io;
    struct list link;
    struct log *log;
    uint64_t no, bytes, image;  /* image: bytes of a checkpoint that goes */
    struct store_dir *dir;      /* of a store's file */
    void (*end)(struct seg_op *op, int64_t result);
    raft__background_fn *done;
};

void raft__seg_name(char *out, enum page_kind kind, uint64_t no)
{
    const char *prefix = kind == PAGE_LOG ? "seg" : kind == PAGE_PAYLOAD ? "pay" : "free";
    snprintf(out, DISK_NAME_MAX, "%s-%016llx", prefix, (unsigned long long)no);
}

void raft__segs_drop(struct log *log)
{
    for (struct list *l; (l = list_pop_front(&log->ops));) free(container_of(l, struct seg_op, link));
    raft__table_free(log);
    free(log->spares);
}

/* ---- operations in the background ---- */

static void op_done(struct disk_io *io, int64_t result)
{
    struct seg_op *op = container_of(io, struct seg_op, io);
    struct log *log = op->log;
    list_remove(&op->link);
    if (!raft__submitted(log)) {
        op->end(op, result);
        raft__space_check(log);
        raft__gc_wake(log);
        raft__log_wake(log);
    }
    free(op);
}

static struct seg_op *op_new(struct log *log, enum disk_op what, void (*end)(struct seg_op *op, int64_t result))
{
    struct seg_op *op = xcalloc(1, sizeof *op);
    op->log = log;
    op->end = end;
    op->io = (struct disk_io){.op = what, .lane = DISK_LANE_BULK, .done = op_done};
    list_push_back(&log->ops, &op->link);
    return op;
}

/* log_open() leaves its operations to the loop's first turn: a start that fails has nothing under way. */
static void op_submit(struct seg_op *op)
{
    if (op->log->w.started) raft__submit(op->log, &op->io);
}

void raft__log_start(struct log *log)
{
    if (log->w.started) return;
    log->w.started = max_u64(clock_now(log->clock), 1);
    list_for_each(l, &log->ops) op_submit(container_of(l, struct seg_op, link));
}

bool raft__ops_on_data_disk(const struct log *log)
{
    list_for_each(l, &log->ops)
        if (!container_of(l, struct seg_op, link)->dir) return true;
    return false;
}

static void removed(struct seg_op *op, int64_t result)
{
    if (result < 0 && result != -ENOENT)
        trace_warn(op->log->trace, "log: cannot remove %s: %s", op->io.name, err_text((int)result));
    op->log->file_bytes -= op->bytes;
    op->log->reserve.leaving -= op->image;
    if (op->log->cfg.stores.n) op->log->w.nospace = false;      /* entries may have waited for data to move */
}

void raft__remove_file(struct log *log, const char *name, uint64_t image)
{
    struct seg_op *op = op_new(log, DISK_REMOVE, removed);
    op->image = image;
    log->reserve.leaving += image;
    snprintf(op->io.name, sizeof op->io.name, "%s", name);
    op_submit(op);
}

static void synced(struct seg_op *op, int64_t result)
{
    if (result < 0) raft__log_fail(op->log, (int)result, "syncing the recovered data");
}

void raft__sync_file(struct log *log, const char *name)
{
    struct seg_op *op = op_new(log, DISK_SYNC, synced);
    snprintf(op->io.name, sizeof op->io.name, "%s", name);
    op_submit(op);
}

static void tell_caller(struct seg_op *op, int64_t result)
{
    if (op->done) op->done(op->log, &op->io, result);
}

void raft__background(struct log *log, const struct disk_io *io, raft__background_fn *done)
{
    struct seg_op *op = op_new(log, io->op, tell_caller);
    op->done = done;
    op->io.off = io->off;
    op->io.discards = io->discards;
    memcpy(op->io.name, io->name, sizeof io->name);
    memcpy(op->io.to, io->to, sizeof io->to);
    op_submit(op);
}

uint64_t raft__next_ckpt_lacks(const struct log *log)
{
    uint64_t bytes = raft__next_ckpt_bytes(log), written = min_u64(bytes, raft__ckpt_written(log, false));
    uint64_t lacks = raft__reserve_ready(log) ? 0 : bytes - min_u64(bytes, max_u64(written, log->reserve.first));
    return lacks + (log->redundancy.on ? bytes - min_u64(bytes, raft__ckpt_written(log, true)) : 0);
}

uint64_t raft__usable_bytes(uint64_t avail, uint64_t inodes, uint64_t segment_bytes)
{
    return inodes > avail / segment_bytes ? avail : inodes * segment_bytes;
}

int raft__data_measure(const struct log *log, struct disk_usage *out)
{
    *out = (struct disk_usage){0};
    const int err = disk_measure(log->disk, out);
    if (err || !out->share) return err;
    uint64_t own = log->file_bytes + raft__reserve_bytes(log) + raft__hot_spare_bytes(raft__hot(log));
    list_for_each(l, &log->images) own += raft__image_disk_bytes(container_of(l, struct image, link));
    out->total = min_u64(out->total, out->share);
    out->avail = min_u64(out->avail, out->share - min_u64(out->share, own));
    return 0;
}

int raft__data_space(const struct log *log, uint64_t *total, uint64_t *avail)
{
    struct disk_usage usage;
    int err = raft__data_measure(log, &usage);
    *total = usage.total;
    *avail = raft__usable_bytes(usage.avail, usage.inodes, log->cfg.segment_bytes);
    return err;
}

bool raft__twin_fits(const struct log *log)
{
    uint64_t total, avail;
    return raft__data_space(log, &total, &avail) || avail >= raft__next_ckpt_lacks(log);
}

bool raft__lacks_segment(const struct log *log, uint64_t avail)
{
    const struct seg_take *w = &log->w.take, *p = &log->pay.take;
    uint64_t coming = (uint64_t)(log->making != NULL) + (w->busy && !w->spare) + (p->busy && !p->spare);
    if (raft__data_at_limit(log)) return true;
    return avail / max_u64(log->cfg.sharers, 1) < (1 + coming) * log->cfg.segment_bytes + raft__next_ckpt_lacks(log);
}

bool raft__space_is_ckpts(const struct log *log)
{
    uint64_t total, avail;
    return !raft__data_space(log, &total, &avail) && raft__lacks_segment(log, avail);
}

bool raft__payload_must_borrow(const struct log *log)
{
    return !raft__installing(log) && (log->denied || raft__space_is_ckpts(log));
}

/* ---- spares ---- */

void raft__spare_add(struct log *log, uint64_t no, uint32_t pages, bool ready)
{
    log->spares = xrealloc(log->spares, (log->nspares + 1) * sizeof *log->spares);
    log->spares[log->nspares++] = (struct spare){.no = no, .pages = pages, .ready = ready};
}

static struct spare *spare_by_no(struct log *log, uint64_t no)
{
    for (size_t i = 0; i < log->nspares; i++)
        if (log->spares[i].no == no) return &log->spares[i];
    return NULL;
}

static struct spare *spare_any_ready(struct log *log)
{
    for (size_t i = 0; i < log->nspares; i++)
        if (log->spares[i].ready) return &log->spares[i];
    return NULL;
}

static void spare_forget(struct log *log, struct spare *s) { *s = log->spares[--log->nspares]; }

uint32_t raft__spares_ready(const struct log *log)
{
    uint32_t n = 0;
    for (size_t i = 0; i < log->nspares; i++) n += log->spares[i].ready;
    return n;
}

static uint64_t spares_owned(const struct log *log) { return log->cfg.spare_segments + log->cfg.cushion_segments; }

uint64_t raft__cushion_bytes(const struct log *log)
{
    uint64_t n = min_u64(log->nspares, spares_owned(log));
    return (n - min_u64(n, log->cfg.spare_segments)) * log->cfg.segment_bytes;
}

/* The first segment of a new log has that space itself. */
static bool lacks_cushion(const struct log *log)
{
    bool is_used = log->nseg > 1 || (uint64_t)log->w.page * PAGE_BYTES > log->cfg.segment_bytes / 2;
    return log->cfg.cushion_segments && log->nspares < spares_owned(log) && is_used && !log_tight(log);
}

static void spare_ready(struct seg_op *op, int64_t result)
{
    struct log *log = op->log;
    struct spare *s = spare_by_no(log, op->no);
    bool told = log->denied && result == -ENOSPC;
    check(s && !s->ready);
    if (op->io.op == DISK_ALLOC) {
        log->making = NULL;
        log->denied = result == -ENOSPC || (log->denied && log->nspares <= spares_owned(log));
    }
    if (result == 0) {
        s->ready = true;
        log->w.nospace = false;         /* entries may have waited for it */
        return;
    }
    spare_forget(log, s);
    if (op->io.op == DISK_ALLOC || result == -ENOSPC) { /* what was made of it goes again, or what it was */
        if (!told) trace_warn(log->trace, "log: no space for a spare segment: %s", err_text((int)result));
        log->spare_retry_at = clock_now(log->clock) + 10 * RETRY_NS;
        log->file_bytes -= op->bytes;
        raft__remove_file(log, op->io.name, 0);
        return;
    }
    raft__log_fail(log, (int)result, "renaming an obsolete log segment");
}

static void spare_make(struct log *log)
{
    struct seg_op *op = op_new(log, DISK_ALLOC, spare_ready);
    op->no = log->next_no++;
    op->bytes = log->cfg.segment_bytes;
    if (raft__spares_ready(log)) op->io.lane = DISK_LANE_IDLE;
    op->io.durable = true;
    op->io.off = op->bytes;
    raft__seg_name(op->io.name, 0, op->no);
    raft__spare_add(log, op->no, log->cfg.segment_bytes / PAGE_BYTES, false);
    log->making = op;
    log->file_bytes += op->bytes;
    op_submit(op);
}

/* Those beyond the configured number go while the disk is tight. */
static void spare_give_back(struct log *log)
{
    struct spare *s = spare_any_ready(log);
    struct seg_op *op = op_new(log, DISK_REMOVE, removed);
    op->bytes = (uint64_t)s->pages * PAGE_BYTES;
    raft__seg_name(op->io.name, 0, s->no);
    spare_forget(log, s);
    op_submit(op);
}

/* ---- taking ---- */

static void take_submit(struct seg_take *t, enum disk_lane lane)
{
    struct log *log = t->log;
    struct spare *spare = spare_any_ready(log);
    t->spare = t->spare && spare;
    t->io = (struct disk_io){.op = t->spare ? DISK_RENAME : DISK_ALLOC, .lane = lane, .done = t->io.done};
    t->no = log->next_no++;
    t->pages = log->cfg.segment_bytes / PAGE_BYTES;
    if (t->spare) {
        t->was = spare->no;
        t->pages = spare->pages;
        raft__seg_name(t->io.name, 0, spare->no);
        raft__seg_name(t->io.to, t->kind, t->no);
        spare_forget(log, spare);
    } else {
        raft__seg_name(t->io.name, t->kind, t->no);
        t->io.off = (uint64_t)t->pages * PAGE_BYTES;
        log->file_bytes += t->io.off;
    }
    raft__submit(log, &t->io);
}

/* Moving live bytes together is what makes space, but the last spare is the log's unless it is replaced at once.
 * New data would keep a spare for good. */
static bool may_fall_back(const struct log *log, enum page_kind kind)
{
    if (kind == PAGE_LOG || (log->gc.out && raft__victim_replaces_spare(log))) return raft__spares_ready(log) > 0;
    if (log->gc.out || raft__pay_frees_space(log)) return raft__spares_ready(log) > 1;
    return raft__installing(log) && raft__spares_ready(log) > max_u64(log->cfg.spare_segments, 1);
}

static void taken(struct disk_io *io, int64_t result)
{
    struct seg_take *t = container_of(io, struct seg_take, io);
    struct log *log = t->log;
    if (raft__submitted(log)) return;
    if (result < 0 && result != -ENOSPC && t->spare) {
        raft__log_fail(log, (int)result, "renaming a spare log segment");
        return;
    }
    if (result == -ENOSPC && !log->denied && t->kind == PAGE_LOG && log->cfg.cb.starved) log->cfg.cb.starved(log->cfg.cb.arg);
    log->denied |= result == -ENOSPC;
    if (result < 0 && t->spare) raft__spare_add(log, t->was, t->pages, true);   /* none for the directory: another name may do */
    raft__space_check(log);
    if (result < 0 && !t->spare) {
        log->file_bytes -= io->off;
        raft__remove_file(log, io->name, 0);
        if (result == -ENOSPC && may_fall_back(log, t->kind)) {
            t->spare = true;
            take_submit(t, io->lane);
            return;
        }
    }
    t->busy = false;
    if (result < 0) {
        t->done(log, (int)result, SEG_NONE);
        return;
    }
    log->borrowed += t->borrows && !t->spare;
    struct seg *s = raft__seg_add(log, t->kind, t->no, t->pages);
    raft__gc_wake(log);                 /* to top up the spares */
    t->done(log, 0, s->slot);
}

/* The next such batch would need another segment, perhaps before the log has tried to replace a spare. */
static bool batch_fills_segment(struct log *log)
{
    uint64_t bytes;
    uint32_t count = log_span(log, log->w.next, log->last, log->cfg.segment_bytes / 2, &bytes);
    return log->w.next + count <= log->last || bytes >= log->cfg.segment_bytes / 2;
}

/* One of the configured spares has to be made anew when it is taken, so its bytes are written twice. That pays for small batches,
 * each of which would cost a write of file system metadata; and on a tight disk they are the space that there is. */
static bool takes_spare(struct log *log, enum page_kind kind)
{
    if (raft__spares_ready(log) > (log_tight(log) ? log->cfg.spare_segments : spares_owned(log))) return true;
    if (kind != PAGE_LOG) return false;
    /* Only an allocation reveals a quota, so the log makes one itself if it could otherwise use up the cushion unawares. */
    bool probes = log->cfg.cushion_segments && (raft__spares_ready(log) != spares_owned(log) || batch_fills_segment(log));
    return (log->w.mean_bytes < BATCH_BYTES_LARGE && !probes) || log_tight(log);
}

void raft__seg_take(struct log *log, struct seg_take *t, enum page_kind kind, enum disk_lane lane,
                    void (*done)(struct log *log, int err, uint32_t slot))
{
    check(!t->busy);
    t->log = log;
    t->kind = kind;
    t->done = done;
    t->spare = takes_spare(log, kind);
    t->borrows = kind == PAGE_PAYLOAD && raft__payload_must_borrow(log);
    t->busy = true;
    t->io.done = taken;
    take_submit(t, lane);
}

/* ---- freeing ---- */

static bool needed(const struct log *log, const struct seg *s)
{
    const struct image *im = raft__image_newest(log);
    if (!log->gc.ready || !s->sealed || s->npieces || s->readers || s->pins || s->slot == log->gc.victim) return true;
    /* If the rest of the scan finds newer writes, their history may need what this one does not. */
    if (s->store && s->store->trusted && raft__store_may_be_forked(s->store)) return true;
    if (s->kind == PAGE_PAYLOAD) return s->unscanned;
    if (s->orphan) return !log->meta.exists || log->meta.rewrites > 0;     /* the finding is on disk first */
    return !im || s->no >= im->scan_seg;
}

/* Spares do not count as free space, so those beyond the reserve may take only a small part of it. */
static uint64_t spares_to_keep(const struct log *log)
{
    uint64_t reserve = spares_owned(log), affordable = log_tight(log) ? 0 : log->room / 8 / log->cfg.segment_bytes;
    return min_u64(max_u64(reserve, log->cfg.spare_keep), reserve + affordable);
}

static void removed_from_store(struct seg_op *op, int64_t result)
{
    if (result == 0) raft__store_account(op->dir, -(int64_t)op->bytes);
}

void raft__remove_from_store(struct log *log, struct store *store, const char *name, uint64_t bytes)
{
    raft__log_start(log);
    struct seg_op *op = op_new(log, DISK_REMOVE, removed_from_store);
    op->dir = store->dir;
    op->bytes = bytes;
    snprintf(op->io.name, sizeof op->io.name, "%s", name);
    raft__store_submit(log, store, &op->io, NULL);
}

/* The file stays on a store that is absent or has failed. It is scanned and removed if the store returns. */
static void free_in_store(struct log *log, struct seg *s)
{
    struct store *store = s->store;
    char name[DISK_NAME_MAX];
    uint64_t bytes = (uint64_t)s->pages * PAGE_BYTES;
    if (store && store->readable) store->bytes -= bytes;
    if (store) store->freed_at = log->next_no;
    if (store) raft__hot_forget(raft__hot(log), s->no);
    raft__seg_name(name, s->kind, s->no);
    if (store && store->trusted && !log->cfg.stores.inspect) raft__remove_from_store(log, store, name, bytes);
    raft__seg_remove(log, s);
}

/* On a small disk, an open payload segment whose data has all been deleted takes a noticeable part of the free space. */
static bool is_open_in_vain(const struct log *log, const struct seg *s)
{
    enum { NOTICEABLE_DIVISOR = 16 };
    const struct pay *p = &log->pay;
    if (s->slot != p->seg || s->store || !s->used || s->npieces || s->pins) return false;
    return !p->busy && !p->unsynced && list_empty(&p->queue) && log->room / (NOTICEABLE_DIVISOR / 2) < log->cfg.segment_bytes;
}

void raft__seg_maybe_free(struct log *log, struct seg *s)
{
    if (is_open_in_vain(log, s)) {
        raft__seg_seal(log, s->slot);   /* It is reviewed again. */
        log->pay.seg = SEG_NONE;
        return;
    }
    if (log->failed || needed(log, s)) return;
    if (s->no >= NUMBER_MAX) {
        free_in_store(log, s);
        return;
    }
    /* As a spare, borrowed space would go to the log, and then no checkpoint could free that log. */
    if (raft__reserve_ready(log)) log->borrowed = 0;
    bool keep = s->pages == log->cfg.segment_bytes / PAGE_BYTES && log->nspares < spares_to_keep(log) && !log->borrowed;
    keep = keep && !spare_by_no(log, s->no); /* Releases before 0.8.0 can leave two files with one number. */
    if (log->borrowed) log->borrowed--;
    struct seg_op *op = op_new(log, keep ? DISK_RENAME : DISK_REMOVE, keep ? spare_ready : removed);
    raft__seg_name(op->io.name, s->kind, s->no);
    op->bytes = (uint64_t)s->pages * PAGE_BYTES;
    if (keep) {
        op->no = s->no;
        raft__seg_name(op->io.to, 0, s->no);
        raft__spare_add(log, s->no, s->pages, false);
    }
    raft__seg_remove(log, s);           /* nothing refers to it; its number is never used again */
    op_submit(op);
}

/* Would one more checkpoint set a segment free? */
static bool ckpt_frees(const struct log *log)
{
    const struct image *im = raft__image_newest(log);
    if (log->ckpt || log->applied <= raft__ckpt_index(log)) return false;
    return !im || log->w.seg == SEG_NONE || raft__seg_at(log, log->w.seg)->no > im->scan_seg;
}

void raft__seg_housekeep(struct log *log)
{
    if (log->making && raft__spares_ready(log) == 0) atomic_store(&log->making->io.urgent, true);
    raft__reserve_housekeep(log);
    if (!log->meta.exists || log->making || log->failed) return;
    raft__renew_payload_segment(log);
    if (raft__compaction_needs_ckpt(log) && ckpt_frees(log) && log->cfg.cb.starved) log->cfg.cb.starved(log->cfg.cb.arg);
    /* A log that makes no spares, as in `recover`, leaves the node's alone. */
    if (spares_owned(log) && log_tight(log) && raft__spares_ready(log) > spares_owned(log)) spare_give_back(log);
    /* Denied before, one more than there are shows that there is space again. */
    bool wanted = log->nspares < log->cfg.spare_segments || log->denied || lacks_cushion(log);
    if (!wanted || clock_now(log->clock) < log->spare_retry_at) return;
    if (!raft__space_is_ckpts(log)) {
        spare_make(log);
    } else if (raft__spares_ready(log) == 0 && ckpt_frees(log) && log->cfg.cb.starved) {
        log->cfg.cb.starved(log->cfg.cb.arg);
    }
}

/* The margin keeps a log at the limit from flapping. It ends, or a passing shortage would decide for good. Space that
 * deletions have freed is there to stay, so it needs none. */
bool raft__keeps_margin(const struct log *log)
{
    return log->space_at < log->w.margin_until && log->live_total + log->cfg.segment_bytes / 2 > log->w.peak_live;
}

void raft__space_check(struct log *log)
{
    uint64_t total, avail;
    log->space_at = clock_now(log->clock);
    if (raft__data_space(log, &total, &avail)) return;
    const uint64_t all_avail = avail;
    avail /= max_u64(log->cfg.sharers, 1);
    log->disk_bytes = total / max_u64(log->cfg.sharers, 1);
    avail -= min_u64(avail, raft__data_kept_free(log));
    /* Room for three segments (the last that took values stays, and may be nearly empty), the spares that are yet to be made, and the
     * next checkpoint beside the present one. */
    uint64_t spares = log->cfg.spare_segments - min_u64(raft__spares_ready(log), log->cfg.spare_segments);
    uint64_t next = raft__next_ckpt_lacks(log);
    /* What of it is being written takes its space already, and the one that it replaces leaves some as soon as it is gone. */
    next -= min_u64(next, log->reserve.leaving);
    uint64_t reserve = (3 + spares) * log->cfg.segment_bytes + next - raft__cushion_bytes(log), need = reserve;
    log->w.peak_live = max_u64(log->space_at < log->w.margin_until ? log->w.peak_live : 0, log->live_total);
    if (avail < need) log->w.margin_until = log->space_at + MARGIN_NS;
    if (raft__keeps_margin(log)) need += log->cfg.segment_bytes;
    bool tight = log_tight(log), full = avail < need || log->denied || log->lane.stalled;
    log->room = full ? 0 : (avail - need) / 2; /* the rest may be lost at segments' ends: an entry goes to one, if it can */
    raft__data_limit(log, reserve);
    raft__hot_fit(raft__hot(log), total, all_avail, log_tight(log));
    log->stores.crowded = avail <= max_u64(next, min_u64(raft__next_ckpt_bytes(log), log->cfg.segment_bytes)) / 2 || log->denied;
    if (log->room) log->gc.futile = log->borrowed = 0;
    if ((log_tight(log) && !tight) || (log->room && raft__reserve_due(log))) raft__gc_wake(log);
    if (lacks_cushion(log) && !log->making && log->space_at >= log->spare_retry_at) raft__gc_wake(log);
    if (log->gc.ready && !log->gc.armed && log->gc.victim == SEG_NONE && raft__victim_next(log)) raft__gc_wake(log);
}

bool log_disk_full(const struct log *log) { return log->room == 0; }

static uint64_t tight_room(const struct log *log) { return log->cfg.tight_bytes ? log->cfg.tight_bytes : LOG_ENTRY_MAX; }

bool log_tight(const struct log *log)
{
    return log->room < tight_room(log) || clock_now(log->clock) < log->tight_until;
}

uint64_t log_lacks(const struct log *log, uint64_t bytes, uint64_t ranges)
{
    uint64_t total, avail, need = bytes + ranges * PIECE_OVERHEAD;
    if (raft__data_space(log, &total, &avail)) return 0;
    avail -= min_u64(avail, raft__data_kept_free(log));
    avail += (log->nspares + 1) * log->cfg.segment_bytes;       /* and what is left of the segment that was begun */
    avail += raft__stores_free_bytes(log) + raft__hot_spare_bytes(raft__hot(log));
    return need <= avail ? 0 : need - avail + raft__next_ckpt_lacks(log) + log_space_margin(need, log->cfg.segment_bytes);
}

static uint64_t known_room(const struct log *log)
{
    uint64_t in_stores = raft__stores_free_bytes(log) - raft__stores_retiring(log);
    if (log->stores.crowded && !raft__stores_relieve(log)) in_stores = 0;
    return log->room == UINT64_MAX ? log->room : raft__room_without_copies(log) + in_stores / 2;
}

uint64_t log_room(struct log *log)
{
    if (clock_now(log->clock) >= log->space_at + SPACE_NS) raft__space_check(log); /* others may use the disk, too */
    return known_room(log);
}

static uint64_t short_room(const struct log *log) { return max_u64(2 * (uint64_t)log->cfg.segment_bytes, tight_room(log)); }

bool log_is_short(struct log *log) { return log_room(log) < short_room(log); }

/* A part of the data directory is withheld as soon as the stores are full. The further segment is for the write that is
 * under way, and for new entries. */
bool raft__rescue_fits(const struct log *log, uint64_t bytes)
{
    const uint64_t yet_to_keep = log->disk_bytes / LOG_KEPT_DIVISOR - raft__data_kept_free(log);
    const uint64_t withheld = min_u64(raft__room_without_copies(log), yet_to_keep / 2);
    return known_room(log) >= withheld + short_room(log) + log->cfg.segment_bytes + bytes / 2;
}
