/* lease_exec.c - see lease_exec.h. */
#include "fs/accounts/adoption.h"
#include "kv/proto/file_effect.h"
#include "kv/store/leases/lease_conflict.h"

#include <sys/stat.h>

#include "kv/store/identities/confine.h"
#include "kv/store/leases/interrupted.h"
#include "kv/store/leases/kept_rows.h"
#include "kv/store/leases/silent.h"
#include "kv/store/locks/exclusive.h"
#include "kv/store/locks/pid_files.h"
#include "kv/store/space/volumes.h"

#define POSITION_BITS        10u /* An epoch is named after the log index and batch position of its LEASE_OPEN. */
#define PREFETCH_ENTRIES_MAX 256u

/* The change being executed. */
struct run {
    struct kv__store *st;
    struct kv__holder holder;
    uint64_t index;
    const uint8_t *entry;
    bool uncovered; /* A streamed change uses an inode without an exclusive lease. */
    uint64_t full;  /* the last volume that the reply reports as nearly full */
    uint64_t named; /* the last one whose mode it reports */
};

static enum kv_lease held(const struct run *r, uint64_t ino) { return kv__lease_get(r->st->map, &r->holder, ino); }

static void touch(struct run *r, enum kv_image_kind kind, struct kv_lease_request lease)
{
    const struct kv__touched touched = {lease, kind};
    buf_append(&r->st->leases.touched, &touched, sizeof touched);
}

/* Call it when the row of a holder that had `before` exclusive leases is saved or deleted. */
static void count_exclusive(struct kv__store *st, uint32_t before, const struct kv__holder *holder)
{
    check(st->leases.exclusive >= before);
    st->leases.writers = st->leases.writers - (before > 0) + (holder->exclusive > 0);
    st->leases.exclusive = st->leases.exclusive - before + holder->exclusive;
}

static void end_epoch(struct kv__store *st, struct kv__holder *holder)
{
    kv__holder_end_epoch(st->map, holder);
    st->local.lease_releases++;
}

static void open_epoch(struct run *r, uint64_t epoch, bool writeback)
{
    end_epoch(r->st, &r->holder);
    r->holder.epoch = epoch;
    r->holder.writeback = writeback;
    r->holder.by_volume = false;
    r->st->leases.present = true;
    kv__silent_remove(r->st, r->holder.session);
}

/* Whether the file has no name and is no longer kept for the current session. */
static bool is_gone(const struct kv__store *st, uint64_t ino)
{
    struct fs_attr attr;
    uint64_t orphan = 0;
    if (fs_getattr(&st->fs, ino, &attr)) return true;
    return attr.nlink == 0 && !(fs_owed(&st->fs, st->cur.id, ino - 1, &orphan, 1) && orphan == ino);
}

/* ---- grants ---- */

static bool others_hold_more(const struct run *r, uint64_t ino, enum kv_lease level)
{
    return kv__leased_above(r->st->map, ino, r->holder.session, level, NULL, NULL);
}

static bool breaks_passage(const struct run *r, enum kv_access access)
{
    return access >= KV_ACCESS_RIGHTS && r->st->level >= LEVEL_0_11;
}

static bool is_foreign(const struct kv__store *st, uint64_t ino)
{
    struct kv__confinement c;
    return kv__confinement_load(st, st->cur.id, &c) && (!c.volume || fs_volume_of(&st->fs, ino) != c.volume);
}

/* A change that has completed on a mount must never meet EXDEV, EDQUOT or the refusal of a held volume. */
static bool volume_allows_writeback(const struct run *r, uint64_t ino)
{
    uint64_t volume = fs_volume_of(&r->st->fs, ino);
    if (kv__exclusive_bars(r->st, volume)) return false;
    if (r->holder.by_volume && !kv__volume_writes_back(&r->st->fs, volume)) return false;
    return !volume || (r->holder.volumes && !kv__volume_nearly_full(&r->st->fs, volume));
}

/* A holder that has met no such volume in its epoch is told nothing, and costs the leader nothing more. */
static void report_mode(struct run *r, uint64_t ino)
{
    const uint64_t volume = r->holder.by_volume ? fs_volume_of(&r->st->fs, ino) : 0;
    if (!volume || volume == r->named || is_foreign(r->st, ino)) return;
    const bool writes_back = kv__volume_writes_back(&r->st->fs, volume);
    r->named = volume;
    r->holder.writeback |= writes_back;
    if (r->holder.writeback)
        touch(r, KV_IMAGE_MODE,
              (struct kv_lease_request){.ino = volume, .level = writes_back ? KV_LEASE_EXCLUSIVE : 0});
}

static bool may_write_back(const struct run *r, uint64_t ino)
{
    return r->holder.writeback && r->st->site == KV_SITE_PRIMARY && !kv__pins_preparing(r->st, ino) &&
           volume_allows_writeback(r, ino) && !kv__pid_file_holder(r->st, ino);
}

static uint64_t lease_limit(const struct run *r)
{
    uint64_t others = 0;
    if (r->st->level < LEVEL_0_5 || r->holder.leases < KV_LEASES_MAX / 2) return KV_LEASES_MAX;
    for (struct kv__holder h = {0}; kv__holder_next(r->st->map, h.session, &h);)
        if (h.session != r->holder.session) others += h.leases;
    return KV_LEASES_POOL - min_u64(others, KV_LEASES_POOL - KV_LEASES_MAX);
}

/* The limits of one LEASE_ACQUIRE. */
struct allowance {
    uint64_t leases;
    uint64_t listing;     /* the entries of one directory */
    uint64_t entries;     /* what is left for all directories */
    enum kv_lease beside; /* what others may hold beside an exclusive lease */
};

static struct allowance allowance_of(struct run *r, const struct kv_op *op)
{
    uint64_t page = r->st->level >= LEVEL_0_5 ? min_u64(op->flags >> KV_LEASE_COUNT_SHIFT, KV_LEASE_PAGE_MAX) : 0;
    enum kv_lease beside = r->st->level >= LEVEL_0_11 && op->flags & KV_LEASE_PASSAGES ? KV_LEASE_NAME : KV_LEASE_NONE;
    if (page == 0) return (struct allowance){KV_LEASES_MAX, KV_LEASE_ENTRIES_MAX, KV_LEASE_ENTRIES_MAX, beside};
    const struct allowance allowance = {lease_limit(r), page, page * (KV_LEASE_ENTRIES_MAX / KV_LEASE_PAGE_MAX),
                                        beside};
    touch(r, KV_IMAGE_LIMIT, (struct kv_lease_request){.ino = allowance.leases});
    return allowance;
}

/* A request never recalls a lease. It gets the highest level that is free. */
static enum kv_lease grantable(const struct run *r, const struct kv_lease_request *request, struct allowance *allowed)
{
    struct fs_attr attr;
    if (request->level < KV_LEASE_ATTR || r->holder.leases >= allowed->leases) return KV_LEASE_NONE;
    if (is_foreign(r->st, request->ino) || fs_adoption_covers(&r->st->fs, request->ino)) return KV_LEASE_NONE;
    if (kv__marked_by_others(r->st->map, request->ino, r->holder.session)) return KV_LEASE_NONE;
    if (!kv__cacheable(r->st, request->ino, &attr) || others_hold_more(r, request->ino, KV_LEASE_SHARED))
        return KV_LEASE_NONE;
    if (S_ISDIR(attr.mode) && request->cached < KV_LEASE_SHARED) {
        bool unwanted = request->level == KV_LEASE_ATTR && attr.size > PREFETCH_ENTRIES_MAX;
        if (unwanted || attr.size > min_u64(allowed->listing, allowed->entries)) return KV_LEASE_ATTR;
        allowed->entries -= attr.size;
    }
    bool exclusive = request->level == KV_LEASE_EXCLUSIVE && may_write_back(r, request->ino);
    const enum kv_lease beside = kv__may_run(r->st, &attr) ? KV_LEASE_NONE : allowed->beside;
    return exclusive && !others_hold_more(r, request->ino, beside) ? KV_LEASE_EXCLUSIVE : KV_LEASE_SHARED;
}

static int acquire(struct run *r, const struct kv_op *op, struct kv_reply *reply)
{
    struct reader in = reader_of(op->data);
    struct kv_lease_request request;
    if (!r->holder.epoch || op->off != r->holder.epoch || r->holder.expired) return -ESTALE;
    if (op->data.n / KV_LEASE_REQUEST_BYTES > KV_LEASE_BATCH_MAX) return -E2BIG;
    if (op->flags & KV_LEASE_VOLUMES && r->st->level >= LEVEL_0_3) r->holder.volumes = true;
    if (op->flags & KV_LEASE_BY_VOLUME && r->st->level >= LEVEL_0_15 && !r->holder.writeback)
        r->holder.by_volume = true;
    /* The rows of ended epochs must go at least as fast as new rows come. */
    if (r->st->level >= LEVEL_0_5) kv__lease_sweep(r->st->map);
    struct allowance allowed = allowance_of(r, op);
    while (kv_lease_request_next(&in, &request)) {
        report_mode(r, request.ino);
        request.level = grantable(r, &request, &allowed);
        if (request.level <= request.cached) continue;
        if (request.level == KV_LEASE_EXCLUSIVE) kv__confinement_overdraw(r->st, r->holder.session, 0);
        if (request.level > held(r, request.ino)) kv__lease_set(r->st->map, &r->holder, request.ino, request.level);
        touch(r, KV_IMAGE_GRANTED, request);
        if (request.level == KV_LEASE_EXCLUSIVE && others_hold_more(r, request.ino, KV_LEASE_NONE))
            touch(r, KV_IMAGE_PASSED, (struct kv_lease_request){.ino = request.ino});
    }
    if (op->flags & KV_LEASE_WANT_INOS && r->holder.writeback) {
        reply->off = r->holder.next_ino = fs_reserve_inos(&r->st->fs, KV_LEASE_INOS);
        r->holder.end_ino = reply->off ? reply->off + KV_LEASE_INOS : 0;
    }
    return 0;
}

/* ---- the stream ---- */

static void require_exclusive(void *ctx, uint64_t ino, enum kv_access access)
{
    struct run *r = ctx;
    if (held(r, ino) != KV_LEASE_EXCLUSIVE) r->uncovered = true;
    if (breaks_passage(r, access) && others_hold_more(r, ino, KV_LEASE_NONE)) r->uncovered = true;
}

/* The holder could only estimate the block count of a written file, so it gets the inode back. */
static void touch_written(struct run *r, uint64_t ino)
{
    const struct buf *list = &r->st->leases.touched;
    struct kv__touched last = {0};
    if (list->n) memcpy(&last, list->p + list->n - sizeof last, sizeof last);
    if (last.lease.ino != ino) touch(r, KV_IMAGE_CHANGED, (struct kv_lease_request){.ino = ino});
}

/* Recalls the exclusive leases in a volume that is nearly full. */
static int watch_volume(struct run *r, uint64_t volume, uint64_t bytes)
{
    bool full = kv__volume_nearly_full(&r->st->fs, volume);
    if (full && r->full != volume) touch(r, KV_IMAGE_FULL, (struct kv_lease_request){.ino = volume});
    if (full) r->full = volume;
    return kv__confinement_overdraw(r->st, r->holder.session, full ? bytes : 0) ? 0 : -EDQUOT;
}

static int apply_change(struct run *r, const struct kv_lease_record *record)
{
    struct kv_op op;
    struct kv_reply reply = {0};
    if (kv_op_decode(record->op, &op) || !kv_streamable(&r->st->fs, &op)) return -EINVAL;
    if (op.table.n && r->st->level < LEVEL_0_9) return -EINVAL; /* Earlier releases cannot decode it. */
    if (record->ino && (record->ino != r->holder.next_ino || record->ino == r->holder.end_ino)) return -EINVAL;
    /* A temporary file that went with the previous session must not stop the changes of other files. */
    if (r->holder.resumed && !record->ino && is_gone(r->st, op.ino)) return 0;
    kv_footprint(&r->st->fs, &op, require_exclusive, r);
    if (r->uncovered) return -ENOLCK;
    if (is_foreign(r->st, op.ino)) return -EACCES;
    uint64_t volume = fs_volume_of(&r->st->fs, op.ino);
    uint32_t changes = r->st->level >= LEVEL_0_5 ? kv_lease_changes(&op) : 1;
    if (r->holder.resumed) kv__writeback_count(r->st->map, (struct kv__writeback_totals){.late_changes = changes});
    r->st->streamed = record;
    kv__exec(r->st, &op, r->index, r->entry, &reply);
    r->st->streamed = NULL;
    if (reply.status < 0) return reply.status;
    if (kv_created(&op, &reply) != record->ino) return -EINVAL;
    if (record->ino) kv__lease_set(r->st->map, &r->holder, r->holder.next_ino++, KV_LEASE_EXCLUSIVE);
    const uint64_t reserved = op.code == KV_FALLOCATE ? op.len : 0;
    if (kv_file_effect_of(&op).contents) touch_written(r, op.ino);
    return volume ? watch_volume(r, volume, record->op.n - op.data.n + kv_op_plain_bytes(&op) + reserved) : 0;
}

static int apply_return(struct run *r, const struct kv_lease_record *record)
{
    if (record->level >= held(r, record->ino)) return 0;
    kv__lease_set(r->st->map, &r->holder, record->ino, record->level);
    r->st->local.lease_releases++;
    return 0;
}

/* Any failure ends the epoch, so the applied changes are always a prefix of the stream. */
static int apply_chunk(struct run *r, const struct kv_op *op)
{
    struct reader in = reader_of(op->data);
    struct kv_lease_record record;
    if (!r->holder.epoch || op->off != r->holder.epoch) return -ESTALE;
    int err = op->off2 == r->holder.chunks++ ? 0 : -EILSEQ;
    for (unsigned n = 0; !err && n < KV_LEASE_BATCH_MAX && kv_lease_record_next(&in, &record); n++)
        err = record.op.n ? apply_change(r, &record) : apply_return(r, &record);
    if (!err && !reader_done(&in)) err = -EINVAL;
    if (err) end_epoch(r->st, &r->holder);
    return err;
}

/* ---- interrupted streams ---- */

static void interrupt(struct kv__store *st, const struct kv__holder *holder)
{
    struct kv__confinement c = {0};
    kv__confinement_load(st, holder->session, &c);
    if (st->level >= LEVEL_0_3 && holder->writeback) kv__interrupted_add(st->map, holder, c.volume, st->previous);
    if (holder->epoch && holder->exclusive) kv__silent_add(st, holder->session);
}

int kv__lease_position(const struct kv__store *st, uint64_t stream, uint64_t *chunks)
{
    struct kv__interrupted state;
    if (!kv__interrupted_load(st->map, stream, &state)) return -ENOENT;
    *chunks = state.chunks;
    return 0;
}

static bool is_unchanged(const struct kv__store *st, const struct kv_lease_condition *condition)
{
    struct fs_attr attr;
    if (is_gone(st, condition->ino)) return condition->unlinked;
    return fs_getattr(&st->fs, condition->ino, &attr) == 0 && attr.ctime == condition->ctime &&
           attr.version == condition->version;
}

static int check_conditions(const struct kv__store *st, struct slice conditions)
{
    struct reader in = reader_of(conditions);
    struct kv_lease_condition condition;
    for (unsigned n = 0; kv_lease_condition_next(&in, &condition); n++) {
        if (n == KV_LEASES_MAX) return -E2BIG;
        if (!is_unchanged(st, &condition)) return QE_MISMATCH;
    }
    return in.bad ? -EINVAL : 0;
}

/* Opens an epoch with exclusive leases on all that the rest of the stream uses, so the chunks need no further checks.
 * kv__lease_blocks() has made this operation wait until no other session had a lease on those inodes. */
static int resume(struct run *r, const struct kv_op *op, uint64_t epoch)
{
    struct kv__interrupted state;
    struct kv_lease_condition condition;
    if (!kv__interrupted_load(r->st->map, op->off, &state) || state.chunks != op->off2) return -ENOENT;
    if (state.fenced) return -ENOLCK;
    int err = check_conditions(r->st, op->data);
    if (err) return err;
    kv__interrupted_delete(r->st->map, op->off);
    open_epoch(r, epoch, true);
    r->holder.resumed = op->off;
    r->holder.volumes = true;
    kv__confinement_overdraw(r->st, r->holder.session, 0);
    r->holder.chunks = state.chunks;
    r->holder.next_ino = state.next_ino;
    r->holder.end_ino = state.end_ino;
    /* The number of a missing inode may still be given to a file of another volume. */
    for (struct reader in = reader_of(op->data); kv_lease_condition_next(&in, &condition);)
        if (!is_foreign(r->st, condition.ino)) kv__lease_set(r->st->map, &r->holder, condition.ino, KV_LEASE_EXCLUSIVE);
    return 0;
}

static void note_rescue(struct kv__store *st, const struct kv_op *op)
{
    kv__interrupted_delete(st->map, op->off);
    kv__silent_remove(st, st->cur.id);
    kv__writeback_count(st->map, (struct kv__writeback_totals){.rescued_changes = op->len, .rescued_files = op->off2});
}

/* ---- synchronous changes of a holder ---- */

static void touch_if_cached(void *ctx, uint64_t ino, enum kv_access access)
{
    struct run *r = ctx;
    if (access >= KV_ACCESS_WRITE && held(r, ino) >= (breaks_passage(r, access) ? KV_LEASE_NAME : KV_LEASE_ATTR))
        touch(r, KV_IMAGE_CHANGED, (struct kv_lease_request){.ino = ino});
}

/* A new inode inherits the lease of its directory, unless its creation asks for an exclusive one. */
static void lease_created(struct run *r, const struct kv_op *op, uint64_t ino)
{
    bool asks = r->st->level >= LEVEL_0_10 && op->code == KV_CREATE && op->flags & KV_LEASE_NEW_FILE;
    bool granted = asks && r->holder.epoch && may_write_back(r, ino);
    enum kv_lease level = granted ? KV_LEASE_EXCLUSIVE : held(r, op->ino);
    if (level < KV_LEASE_ATTR || r->holder.expired || r->holder.leases >= lease_limit(r)) return;
    if (level == KV_LEASE_ATTR || !volume_allows_writeback(r, ino)) level = KV_LEASE_SHARED;
    if (granted) kv__confinement_overdraw(r->st, r->holder.session, 0);
    kv__lease_set(r->st->map, &r->holder, ino, level);
    touch(r, KV_IMAGE_CREATED, (struct kv_lease_request){.ino = ino, .level = level});
}

static bool run_change(struct run *r, const struct kv_op *op, struct kv_reply *reply)
{
    if (kv__conflicts(r->st, r->holder.session, op, NULL, NULL)) {
        reply->status = QE_LEASED;
        return true;
    }
    if (kv_kind_of(op->code) == KV_KIND_FILE_CHANGE) report_mode(r, op->ino);
    kv_footprint(&r->st->fs, op, touch_if_cached, r);
    if (!kv__exec(r->st, op, r->index, r->entry, reply)) return false;
    if (reply->status >= 0 && kv_created(op, reply)) lease_created(r, op, reply->attr.ino);
    return true;
}

bool kv__lease_exec(struct kv__store *st, const struct kv_op *op, uint64_t index, uint32_t pos, const uint8_t *entry,
                    struct kv_reply *reply)
{
    struct run r = {.st = st, .holder.session = st->cur.id, .index = index, .entry = entry};
    uint64_t epoch = index << POSITION_BITS | pos;
    bool opens = op->code == KV_LEASE_OPEN && st->fs.extended;
    bool resumes = op->code == KV_LEASE_RESUME && st->level >= LEVEL_0_3;
    if (op->code == KV_LEASE_RESCUED && st->level >= LEVEL_0_3) {
        note_rescue(st, op);
        return true;
    }
    bool is_holder = st->leases.present && kv__holder_load(st->map, st->cur.id, &r.holder);
    if (!is_holder && op->code == KV_LEASE_STREAM) {
        reply->status = -ESTALE; /* The chunk belongs to an earlier session of the client. */
        return true;
    }
    if (!is_holder && !opens && !resumes) return kv__exec(st, op, index, entry, reply);
    const uint32_t exclusive = r.holder.exclusive;
    buf_clear(&st->leases.touched);
    if (opens) {
        open_epoch(&r, epoch, op->flags & KV_LEASE_WRITEBACK);
        reply->off = epoch;
    } else if (resumes) {
        reply->status = resume(&r, op, epoch);
        reply->off = epoch;
        if (reply->status < 0) return true;
    } else if (op->code == KV_LEASE_ACQUIRE) {
        reply->status = acquire(&r, op, reply);
    } else if (op->code == KV_LEASE_STREAM) {
        reply->status = apply_chunk(&r, op);
    } else if (!run_change(&r, op, reply)) {
        return false;
    }
    kv__holder_save(st->map, &r.holder);
    count_exclusive(st, exclusive, &r.holder);
    if (reply->status >= 0) st->leases.op = op;
    return true;
}

/* ---- ends ---- */

void kv__lease_revoke(struct kv__store *st, const struct kv_op *op)
{
    struct kv__holder holder;
    if (!kv__holder_load(st->map, op->ino, &holder) || holder.epoch != op->off) return;
    const uint32_t exclusive = holder.exclusive;
    if (op->flags & KV_REVOKE_ALL) {
        interrupt(st, &holder);
        end_epoch(st, &holder);
    }
    holder.expired = true;
    kv__holder_save(st->map, &holder);
    count_exclusive(st, exclusive, &holder);
    st->local.lease_releases++;
}

static void end_holder(struct kv__store *st, uint64_t session)
{
    struct kv__holder holder;
    bool closed_by_client = st->record->session == session;
    kv__barrier_delete(st->map, session);
    if (closed_by_client) kv__silent_remove(st, session);
    if (!kv__holder_load(st->map, session, &holder)) return;
    const uint32_t exclusive = holder.exclusive;
    if (!closed_by_client) interrupt(st, &holder);
    end_epoch(st, &holder);
    kv__holder_delete(st->map, session);
    count_exclusive(st, exclusive, &holder);
}

void kv__lease_session_ends(struct kv__store *st, uint64_t session)
{
    if (st->leases.present) end_holder(st, session);
}

static bool may_block(const struct kv__store *st) { return kv__lease_rows_exist(st->map) || fs_adoption_root(&st->fs); }

void kv__lease_recount(struct kv__store *st)
{
    struct kv__holder holder = {0};
    st->leases.present = may_block(st);
    st->leases.exclusive = st->leases.writers = 0;
    while (kv__holder_next(st->map, holder.session, &holder)) count_exclusive(st, 0, &holder);
}

void kv__lease_batch_ends(struct kv__store *st)
{
    if (!st->leases.present) return;
    kv__lease_sweep(st->map);
    st->leases.present = may_block(st);
}
