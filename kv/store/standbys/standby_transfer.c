/* standby_transfer.c - the imports of a standby. See standby_exec.h.
 *
 * The source decides only what new snapshots contain. Their names, times and deletion follow the standby's clock. */
#include "fs/data/parity_mark.h"
#include "kv/proto/compression.h"
#include "kv/proto/volume_changes.h"
#include "kv/store/cluster/eras.h"
#include "kv/store/snapshots/named.h"
#include "kv/store/snapshots/volume_snapshots.h"
#include "kv/store/space/copies.h"
#include "kv/store/standbys/standby_exec.h"

/* After a drill, the snapshots that the promotion has kept return to their schedule this much later. */
#define KEPT_AFTER_FOLLOW_NS ((uint64_t)24 * 3600 * NS_PER_S)

int kv__transfer_take_base(struct kv__store *st, struct kv_site_state *state, enum kv_snapshot_kind kind,
                           const char *word, uint64_t index)
{
    int err = kv__named_take(st, kind, word, index);
    if (!err) state->base = kv__snapshot_ref(&st->fs.newest);
    return err;
}

static bool is_receiving(const struct kv_site_state *state)
{
    return state->phase == KV_STANDBY_COPYING || state->phase == KV_STANDBY_COMPARING;
}

static bool is_complete(const struct kv_site_state *state)
{
    return !fs_position_before(&state->cursor, &FS_POSITION_END);
}

static void enter_phase(struct kv_site_state *state, enum kv_standby_phase phase)
{
    if (state->phase == KV_STANDBY_COMPARING && phase == KV_STANDBY_REWINDING) state->repair = true;
    state->phase = phase;
    state->imported = 0;
    state->start = 0;
    state->start_origin = (struct kv_snapshot_ref){0};
    state->cursor = (struct fs_position){0};
    state->progress.target = (struct kv_snapshot_ref){0};
    state->progress.left = 0;
    state->progress.final = false;
}

static uint32_t start_of(const struct kv_site_state *state) { return state->start ? state->start : state->base.id; }

/* The limit keeps a source from using up the standby's snapshots. */
static bool may_add_manual(const struct kv__store *st)
{
    uint32_t manual = 0;
    for (struct fs_snapshot s = {0}; fs_snapshot_next(&st->fs, s.id, &s);) manual += s.kind == KV_SNAPSHOT_MANUAL;
    return manual < KV_SNAPSHOTS_PER_KIND;
}

/* ---- importing ---- */

static void set_target(struct kv__store *st, struct kv_site_state *state, struct kv_snapshot_ref target, uint64_t bytes)
{
    state->progress.target = target;
    state->progress.left = bytes;
    for (struct kv__gap gap = {0}; kv__gap_next(st, gap.range.ino, &gap);)
        kv__gap_save(st, &(struct kv__gap){.range = gap.range});
}

/* If a former source shares no snapshot with the new one, the numbers that its mounts know may name other files there,
 * as in two results of `recover`. Those mounts must stop, unless reuses_number() can watch for that. */
static int begin(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op,
                 struct kv_snapshot_ref target)
{
    bool compares = op->mode == KV_STEP_COMPARE;
    if (!target.id || (!compares && (state->phase != KV_STANDBY_IDLE || state->partial))) return -EINVAL;
    if (compares && state->phase == KV_STANDBY_IDLE && state->base.id && !state->progress.origin.id &&
        !kv__site_past(st).own_files)
        kv__eras_forget(st);
    enter_phase(state, compares ? KV_STANDBY_COMPARING : KV_STANDBY_COPYING);
    set_target(st, state, target, op->len);
    if (!compares) return 0;
    state->repair = false;
    kv__site_put(st, KV__SITE_HOLES, 0, slice_str(""));
    state->progress.skipped = 0;
    return 0;
}

static bool has_file(const struct fs *fs, uint32_t snapshot, const struct fs_attr *file)
{
    struct fs_view view;
    struct fs_attr found;
    if (!fs_delta_view_open(&view, fs, snapshot, false)) return false;
    bool has = fs_getattr(&(struct fs){.map = view.map}, file->ino, &found) == 0 && found.btime == file->btime;
    fs_view_close(&view);
    return has;
}

/* Returns whether the mounts of this former primary may know an imported inode number as another file. */
static bool reuses_number(const struct kv__store *st, const struct kv_site_state *state,
                          const struct kv__site_past *past, uint64_t ino)
{
    struct fs_attr file;
    if (past->follows_successor) return false;
    if (ino < past->first_ino || ino >= past->end_ino || fs_getattr(&st->fs, ino, &file)) return false;
    if (has_file(&st->fs, start_of(state), &file) || has_file(&st->fs, past->own_files, &file)) return false;
    for (struct fs_snapshot s = {0}; fs_snapshot_next(&st->fs, s.id, &s);)
        if (ino < s.next_ino && has_file(&st->fs, s.id, &file)) return false;
    return true;
}

static bool find_gap(const struct kv__store *st, uint64_t ino, struct kv__gap *out)
{
    return ino && kv__gap_next(st, ino - 1, out) && out->range.ino == ino;
}

/* A range that shares the data of a file with a gap may have received a hole too. */
static void note_gap(struct kv__store *st, const struct fs_record *record)
{
    struct kv__gap known,
        gap = {{record->ino, record->off, record->off + record->len}, record->kind == FS_RECORD_MISSING};
    if (!gap.failed && !find_gap(st, record->donor, &known)) return;
    if (find_gap(st, record->ino, &known)) {
        gap.range.off = min_u64(gap.range.off, known.range.off);
        gap.range.end = max_u64(gap.range.end, known.range.end);
        gap.failed |= known.failed;
    }
    kv__gap_save(st, &gap);
}

/* If --skip-damaged has left holes, the base may have the last good version of those files, so it becomes manual. */
static void review_import(struct kv__store *st, const struct kv_site_state *state, const struct kv_op *op)
{
    struct kv__site_past past = kv__site_past(st);
    struct fs_record record;
    if (op->len && kv__snapshot_exists(&st->fs, state->base) && may_add_manual(st))
        fs_snapshot_relabel(&st->fs, state->base.id, KV_SNAPSHOT_MANUAL, slice_str(""));
    for (struct reader in = reader_of(op->name2); fs_record_next(&in, &record);) {
        note_gap(st, &record);
        if (record.kind != FS_RECORD_INODE || !reuses_number(st, state, &past, record.ino)) continue;
        kv__eras_forget(st);
        past.end_ino = 0;
        kv__site_past_save(st, &past);
    }
}

/* The progress of a transfer counts the bytes of files. */
static uint64_t plain_bytes(const struct kv_op *op)
{
    struct fs_record record;
    uint64_t bytes = op->data.n;
    for (struct reader in = reader_of(op->name2); fs_record_next(&in, &record);)
        if (record.kind == FS_RECORD_PACKED) bytes += record.len - fs_record_stored(&record).bytes;
    return bytes;
}

/* A volume with parity turns parity on when it arrives, as it does when it is created or restored. */
static void offer_parity(struct kv__store *st, const struct kv_op *op)
{
    const struct kv_op offer = kv_op_parity_by_default();
    struct fs_record record;
    if (kv__copies_load(st->map).parity.on) return;
    for (struct reader in = reader_of(op->name2); fs_record_next(&in, &record);)
        if (fs_volume_has_parity(&st->fs, record.ino)) return (void)kv__parity_exec(st->map, &offer, st->level);
}

static int import(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op, struct fs_loc loc)
{
    struct reader in = reader_of(op->name);
    state->cursor = fs_position_decode(&in);
    if (!reader_done(&in) || !is_receiving(state)) return -EINVAL;
    const uint64_t bytes = plain_bytes(op);
    state->imported += bytes;
    state->progress.left -= min_u64(state->progress.left, bytes);
    state->progress.skipped += op->len;
    state->progress.error[0] = '\0';
    bool left_holes = false;
    int err = fs_import_page(&st->fs,
                             &(struct fs_import){start_of(state), op->name2, op->data, loc, .left_holes = &left_holes});
    if (left_holes) kv__site_put(st, KV__SITE_HOLES, 0, slice_str("1"));
    if (!err && st->level >= LEVEL_0_7) review_import(st, state, op);
    if (!err && st->level >= LEVEL_0_14) offer_parity(st, op);
    return err;
}

/* ---- publishing ---- */

static void set_as_of(const struct kv__store *st, struct kv_site_state *state, int64_t time)
{
    state->progress.as_of = time < st->wall ? time : st->wall;
}

/* Sets state->partial. A gap that has not failed again has been filled. */
static int withhold_files(struct kv__store *st, struct kv_site_state *state, struct kv_snapshot_ref original,
                          uint64_t index)
{
    int err = 0;
    state->partial = 0;
    for (struct kv__gap gap = {0}; !err && kv__gap_next(st, gap.range.ino, &gap);) {
        if (!gap.failed) continue;
        if (!state->partial) {
            err = kv__named_take(st, KV_SNAPSHOT_COPY, "partial", index);
            if (err) break;
            state->partial = st->fs.newest.id;
            kv__named_hide(st, state->partial);
            kv__origin_save(st, (struct kv_origin){kv__snapshot_ref(&st->fs.newest), original, true});
        }
        err = fs_import_withhold(&st->fs, state->base.id, gap.range.ino, index);
    }
    return err;
}

static int take_copy(struct kv__store *st, struct kv_site_state *state, struct kv_snapshot_ref original, uint64_t index)
{
    uint32_t before = st->fs.newest.id;
    kv__volume_snapshots_publish(st, index);
    kv__named_run_schedule(st, index);
    int err = kv__transfer_take_base(st, state, KV_SNAPSHOT_COPY, kv_snapshot_kind_name(KV_SNAPSHOT_COPY), index);
    if (err) return err;
    kv__origin_share(st, before,
                     (struct kv_origin){.original = state->partial ? state->base : original,
                                        .has_holes = state->progress.skipped > 0});
    return 0;
}

static void clean_up(struct kv__store *st, const struct kv_site_state *state, uint64_t source_ino)
{
    struct kv__site_past past = kv__site_past(st);
    past.source_ino = source_ino;
    if (st->wall > past.followed_at && (uint64_t)st->wall - (uint64_t)past.followed_at >= KEPT_AFTER_FOLLOW_NS)
        past.kept_through = 0;
    kv__site_past_save(st, &past);
    for (struct kv__gap gap = {0}; kv__gap_next(st, gap.range.ino, &gap);)
        if (!gap.failed) kv__site_put(st, KV__SITE_GAP, gap.range.ino, slice_str(""));
    for (struct kv_standby standby = {0}; st->level < LEVEL_0_7 && kv__standby_next(st, &standby);)
        kv__standby_delete(st, &standby);
    kv__named_prune_copies(st);
    kv__site_save(st, state);
    kv__named_prune_hidden(st);
}

/* Only a comparison finds the holes that an import has left, and only it can do without a rewind. */
static int demand_comparison(struct kv__store *st, struct kv_site_state *state)
{
    state->repair = true;
    kv__site_save(st, state);
    return -EXDEV;
}

/* Withholding changes the tree, so a failure after it has begun ends the transfer. The lag of withheld files goes on.
 */
static int publish(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op,
                   struct kv_snapshot_ref original, uint64_t index)
{
    struct kv_site_state before = *state;
    if (!is_receiving(state) || !is_complete(state)) return -EINVAL;
    if (kv__site_get(st, KV__SITE_HOLES, 0).n) return demand_comparison(st, state);
    fs_import_finish(&st->fs, op->len);
    int err = withhold_files(st, state, original, index);
    if (!err) err = take_copy(st, state, original, index);
    if (err && state->partial) {
        enter_phase(&before, KV_STANDBY_REWINDING);
        kv__site_save(st, &before);
        kv__named_prune_hidden(st);
    }
    if (err) return err;
    state->progress.origin = state->progress.target;
    if (!state->partial) set_as_of(st, state, original.time);
    if (state->phase == KV_STANDBY_COMPARING) state->unverified = op->flags & KV_STANDBY_UNVERIFIED;
    enter_phase(state, KV_STANDBY_IDLE);
    state->progress.final = op->flags & KV_STANDBY_FINAL && !state->partial;
    clean_up(st, state, op->len);
    return 0;
}

/* ---- going back ---- */

static bool may_start_at(const struct kv__store *st, const struct kv_site_state *state, struct kv_snapshot_ref start)
{
    return !kv__snapshot_exists(&st->fs, start) || start.id == state->base.id || start.id == state->partial ||
           fs_import_may_rewind(&st->fs, start.id);
}

static int rebase(struct kv__store *st, struct kv_site_state *state, struct kv_snapshot_ref common,
                  struct kv_snapshot_ref origin)
{
    int64_t time = origin.time;
    if (!may_start_at(st, state, common)) return demand_comparison(st, state);
    if (kv__snapshot_exists(&st->fs, common))
        state->base = common;
    else if (!common.id || !kv_same_snapshot(common, state->progress.origin) || state->partial)
        return -ENOENT;
    if (st->level >= LEVEL_0_7) {
        const struct kv_origin of_base = kv__origin_of(st, state->base);
        kv__origin_save(st, of_base);
        kv__named_reveal(st, state->base.id, kv_snapshot_kind_name(KV_SNAPSHOT_COPY));
        time = of_base.original.time;
    }
    state->partial = 0;
    state->progress.origin = origin;
    set_as_of(st, state, time);
    enter_phase(state, KV_STANDBY_REWINDING);
    return 0;
}

/* `start` is 0 for the base. */
static int rewind_part(struct kv__store *st, struct kv_site_state *state, uint32_t start, uint64_t index)
{
    struct buf records = {0};
    if (state->phase != KV_STANDBY_REWINDING || state->start != start) enter_phase(state, KV_STANDBY_REWINDING);
    state->start = start;
    struct fs_delta delta = {.from = FS_DELTA_LIVE,
                             .to = start_of(state),
                             .style = FS_DELTA_REWIND,
                             .with_options = st->level >= LEVEL_0_13,
                             .at = state->cursor,
                             .until = FS_POSITION_END};
    int err = fs_delta_page(&st->fs, &delta, &records);
    const struct fs_import page = {
        .base = start_of(state), .records = buf_slice(&records), .loc.index = index, .rewinds = true};
    if (!err) err = fs_import_page(&st->fs, &page);
    buf_free(&records);
    state->cursor = delta.at;
    return err;
}

int kv__transfer_rewind(struct kv__store *st, struct kv_site_state *state, uint64_t index)
{
    int err = rewind_part(st, state, 0, index);
    if (err || !is_complete(state)) return err;
    fs_import_finish(&st->fs, 0);
    enter_phase(state, KV_STANDBY_IDLE);
    return 0;
}

/* The base stays, so neither `latest` nor a promotion goes back in time with the tree. */
static int copy_from(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op,
                     const struct kv_snapshot_ref *refs, uint64_t index)
{
    const struct kv_snapshot_ref target = refs[0], start = refs[1], start_origin = refs[2];
    if (st->level < LEVEL_0_7 || !target.id || !start.id || !start_origin.id) return -EINVAL;
    if (start.id != state->partial && !kv__snapshot_exists(&st->fs, start)) return -ESTALE;
    if (!may_start_at(st, state, start)) return demand_comparison(st, state);
    int err = rewind_part(st, state, start.id, index);
    if (err) {
        enter_phase(state, KV_STANDBY_REWINDING); /* A part of the page may have been applied. */
        kv__site_save(st, state);
    }
    if (err || !is_complete(state)) return err;
    enter_phase(state, KV_STANDBY_COPYING);
    state->start = start.id;
    state->start_origin = start_origin;
    set_target(st, state, target, op->len);
    return 0;
}

/* ---- steps ---- */

static int keep_tree(struct kv__store *st, const struct kv_site_state *state, uint64_t index)
{
    if (state->phase != KV_STANDBY_IDLE || !state->base.id) return -EINVAL;
    const struct kv_origin of_base = kv__origin_of(st, state->base);
    const struct kv_origin of_newest = kv__origin_of(st, kv__snapshot_ref(&st->fs.newest));
    bool is_equal = st->level < LEVEL_0_7 || kv_same_snapshot(of_newest.original, of_base.original);
    if (st->fs.newest.kind == KV_SNAPSHOT_MANUAL && is_equal) return 0;
    int err = may_add_manual(st) ? kv__named_take(st, KV_SNAPSHOT_MANUAL, "diverged", index) : -EMLINK;
    kv__origin_share(st, of_newest.snapshot.id, of_base);
    return err;
}

static int run_step(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op, uint64_t index)
{
    struct reader in = reader_of(op->data);
    struct kv_snapshot_ref refs[3] = {kv_snapshot_ref_decode(&in), state->progress.target};
    bool has_three = st->level >= LEVEL_0_7 && op->mode == KV_STEP_COPY_FROM;
    bool has_original = st->level >= LEVEL_0_7 && op->flags & KV_STANDBY_ORIGINAL;
    if (has_three || has_original || op->mode == KV_STEP_REBASE) refs[1] = kv_snapshot_ref_decode(&in);
    if (has_three) refs[2] = kv_snapshot_ref_decode(&in);
    if (!reader_done(&in)) return -EINVAL;
    if (!fs_import_ready(&st->fs)) return -EAGAIN;
    switch (op->mode) {
    case KV_STEP_COPY:
    case KV_STEP_COMPARE:
        return begin(st, state, op, refs[0]);
    case KV_STEP_COPY_FROM:
        return copy_from(st, state, op, refs, index);
    case KV_STEP_REBASE:
        return rebase(st, state, refs[0], refs[1]);
    case KV_STEP_REWIND:
        return kv__transfer_rewind(st, state, index);
    case KV_STEP_PUBLISH:
        return publish(st, state, op, refs[1], index);
    case KV_STEP_KEEP:
        return keep_tree(st, state, index);
    default:
        return -EINVAL;
    }
}

static int note(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op)
{
    struct kv_standby_progress noted, *progress = &state->progress;
    struct reader in = reader_of(op->data);
    if (op->flags & KV_STANDBY_REPAIR) {
        state->repair = true;
        return 0;
    }
    if (st->level >= LEVEL_0_10 && op->flags & (KV_STANDBY_COMPRESSION_OFF | KV_STANDBY_COMPRESSION_ON))
        return fs_set_compression(&st->fs, op->flags & KV_STANDBY_COMPRESSION_ON);
    kv_standby_progress_decode(&in, &noted);
    memcpy(progress->name, noted.name, sizeof noted.name);
    memcpy(progress->error, noted.error, sizeof noted.error);
    progress->max_lag_s = noted.max_lag_s;
    progress->final =
        noted.final && state->phase == KV_STANDBY_IDLE && kv_same_snapshot(noted.origin, progress->origin);
    if (state->partial) progress->final = false;
    if (st->level >= LEVEL_0_7 && (progress->final ? noted.as_of > progress->as_of : noted.as_of < progress->as_of))
        set_as_of(st, state, noted.as_of);
    return reader_done(&in) ? 0 : -EINVAL;
}

int kv__transfer_exec(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op, struct fs_loc loc)
{
    check(state->role == KV_SITE_STANDBY);
    if (op->code == KV_STANDBY_NOTE) return note(st, state, op);
    if (op->off != state->step) return QE_MISMATCH;
    state->step = kv_standby_next_step(op);
    return op->code == KV_STANDBY_IMPORT ? import(st, state, op, loc) : run_step(st, state, op, loc.index);
}
