/* standby.c - the role of a cluster, and the imports of a standby. See standby.h.
 *
 * The source decides only what new snapshots contain. Their names, times and deletion follow the standby's clock. */
#include "kv/store/standby.h"

#include "kv/store/alias.h"
#include "kv/store/eras.h"
#include "kv/store/holds.h"
#include "kv/store/named.h"
#include "kv/store/silent.h"

/* A copy stays for this long after the next one, for the programs that have entered it through `latest`. */
#define COPY_GRACE_NS ((uint64_t)3600 * NS_PER_S)
#define COPIES_MAX    32U
/* The old source may have used further inode numbers. The jitter separates two standbys that are both promoted. */
#define SKIPPED_INOS (UINT64_C(1) << 32)
#define SKIP_JITTER  (UINT64_C(1) << 31)

static const uint8_t STATE_KEY[] = {ROW_STANDBY};

struct kv_site_state kv__site_state(const struct kv__store *st)
{
    struct kv_site_state state = {0};
    struct slice row;
    if (!omap_get(st->map, slice_of(STATE_KEY, sizeof STATE_KEY), &row)) return state;
    struct reader in = reader_of(row);
    kv_site_state_decode(&in, &state);
    return reader_done(&in) ? state : (struct kv_site_state){0};
}

void kv__site_save(struct kv__store *st, const struct kv_site_state *state)
{
    struct buf row = {0};
    kv_site_state_encode(state, &row);
    omap_put(st->map, slice_of(STATE_KEY, sizeof STATE_KEY), buf_slice(&row));
    buf_free(&row);
    st->site = state->role;
}

struct kv_snapshot_ref kv__snapshot_ref(const struct fs_snapshot *snapshot)
{
    return (struct kv_snapshot_ref){snapshot->id, snapshot->index, snapshot->time};
}

bool kv__snapshot_exists(const struct fs *fs, struct kv_snapshot_ref ref)
{
    struct fs_snapshot snapshot;
    return fs_snapshot_get(fs, ref.id, &snapshot) && kv_same_snapshot(kv__snapshot_ref(&snapshot), ref);
}

/* ---- refusals ---- */

static bool is_base(const struct kv__store *st, struct slice name)
{
    struct fs_snapshot snapshot;
    return fs_snapshot_named(&st->fs, name, &snapshot) && snapshot.id == kv__site_state(st).base.id;
}

/* A streamed change needs an exclusive lease, and only a primary grants those. */
int kv__site_refusal(const struct kv__store *st, const struct kv_op *op)
{
    if (st->site == KV_SITE_PRIMARY) return 0;
    const struct kv_op_info *info = kv__op_info(op->code);
    bool standby = st->site == KV_SITE_STANDBY;
    switch (op->code) {
    case KV_SNAPSHOT_CREATE:
    case KV_SNAPSHOT_TAKE:
        return standby && kv__site_state(st).phase == KV_STANDBY_IDLE ? 0 : QE_STANDBY;
    case KV_SNAPSHOT_DELETE:
        return is_base(st, op->name) ? QE_STANDBY : 0;
    case KV_LEASE_OPEN:
    case KV_SNAPSHOT_OPEN:
    case KV_VOLUME_PIN:
    case KV_STANDBY_ADD:
        return standby ? QE_STANDBY : 0;
    case KV_VOLUME_SET:
        return -EROFS;
    default:
        break;
    }
    bool changes_files = info->events != KV_EVENTS_NONE && info->events != KV_EVENTS_OWN;
    return changes_files || info->role == KV_ROLE_WRITER ? -EROFS : 0;
}

/* ---- copies ---- */

static int take_base(struct kv__store *st, struct kv_site_state *state, enum kv_snapshot_kind kind, const char *word,
                     uint64_t index)
{
    int err = kv__named_take(st, kind, word, index);
    if (!err) state->base = kv__snapshot_ref(&st->fs.newest);
    return err;
}

static bool is_outdated(const struct kv__store *st, const struct fs_snapshot *copy)
{
    for (struct fs_snapshot next = *copy; fs_snapshot_next(&st->fs, next.id, &next);)
        if (next.index > copy->index)
            return st->wall > next.time && (uint64_t)st->wall - (uint64_t)next.time > COPY_GRACE_NS;
    return false;
}

/* If there are too many, the middle one goes, so that a burst of publications displaces neither the state from before
 * it nor the copies that are likely to be in use. */
void kv__standby_prune_copies(struct kv__store *st)
{
    uint32_t kept = 0, middle = 0;
    for (struct fs_snapshot copy = {0}; fs_snapshot_next(&st->fs, copy.id, &copy);) {
        if (copy.kind != KV_SNAPSHOT_COPY || kv__is_held(st->map, copy.id) || kv__standby_needs(st, copy.id)) continue;
        if (is_outdated(st, &copy))
            kv__named_delete(st, copy.id);
        else if (++kept == COPIES_MAX / 2)
            middle = copy.id;
    }
    if (kept >= COPIES_MAX) kv__named_delete(st, middle);
}

/* ---- transfers ---- */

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
    state->cursor = (struct fs_position){0};
    state->progress.target = (struct kv_snapshot_ref){0};
    state->progress.left = 0;
    state->progress.final = false;
}

/* If a former source shares no snapshot with the new one, the numbers that its mounts know may name other files there,
 * as in two results of `recover`. Those mounts must stop. */
static int begin(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op,
                 struct kv_snapshot_ref target)
{
    bool compares = op->mode == KV_STEP_COMPARE;
    if (!target.id || (!compares && state->phase != KV_STANDBY_IDLE)) return -EINVAL;
    if (compares && state->phase == KV_STANDBY_IDLE && state->base.id && !state->progress.origin.id)
        kv__eras_forget(st);
    enter_phase(state, compares ? KV_STANDBY_COMPARING : KV_STANDBY_COPYING);
    state->progress.target = target;
    state->progress.left = op->len;
    if (!compares) return 0;
    state->repair = false;
    state->progress.skipped = 0;
    return 0;
}

static int import(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op, struct fs_loc loc)
{
    struct reader in = reader_of(op->name);
    state->cursor = fs_position_decode(&in);
    if (!reader_done(&in) || !is_receiving(state)) return -EINVAL;
    state->imported += op->data.n;
    state->progress.left -= min_u64(state->progress.left, op->data.n);
    state->progress.skipped += op->len;
    state->progress.error[0] = '\0';
    return fs_import_page(&st->fs, &(struct fs_import){state->base.id, op->name2, op->data, loc});
}

static void set_origin(const struct kv__store *st, struct kv_site_state *state, struct kv_snapshot_ref origin)
{
    state->progress.origin = origin;
    state->progress.as_of = origin.time < st->wall ? origin.time : st->wall;
}

static int publish(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op, uint64_t index)
{
    if (!is_receiving(state) || !is_complete(state)) return -EINVAL;
    fs_import_finish(&st->fs, op->len);
    kv__named_run_schedule(st, index);
    int err = take_base(st, state, KV_SNAPSHOT_COPY, kv_snapshot_kind_name(KV_SNAPSHOT_COPY), index);
    if (err) return err;
    set_origin(st, state, state->progress.target);
    enter_phase(state, KV_STANDBY_IDLE);
    state->progress.final = op->flags & KV_STANDBY_FINAL;
    kv__standby_list_clear(st);
    kv__standby_prune_copies(st);
    return 0;
}

static int rebase(struct kv__store *st, struct kv_site_state *state, struct kv_snapshot_ref common,
                  struct kv_snapshot_ref origin)
{
    if (kv__snapshot_exists(&st->fs, common))
        state->base = common;
    else if (!common.id || !kv_same_snapshot(common, state->progress.origin))
        return -ENOENT;
    set_origin(st, state, origin);
    enter_phase(state, KV_STANDBY_REWINDING);
    return 0;
}

static int rewind_part(struct kv__store *st, struct kv_site_state *state, uint64_t index)
{
    struct buf records = {0};
    if (state->phase != KV_STANDBY_REWINDING) enter_phase(state, KV_STANDBY_REWINDING);
    struct fs_delta delta = {.from = FS_DELTA_LIVE,
                             .to = state->base.id,
                             .style = FS_DELTA_REWIND,
                             .at = state->cursor,
                             .until = FS_POSITION_END};
    int err = fs_delta_page(&st->fs, &delta, &records);
    const struct fs_import page = {.base = state->base.id, .records = buf_slice(&records), .loc.index = index};
    if (!err) err = fs_import_page(&st->fs, &page);
    buf_free(&records);
    state->cursor = delta.at;
    if (err || !is_complete(state)) return err;
    fs_import_finish(&st->fs, 0);
    enter_phase(state, KV_STANDBY_IDLE);
    return 0;
}

/* The limit keeps a source from using up the standby's snapshots. */
static int keep_tree(struct kv__store *st, const struct kv_site_state *state, uint64_t index)
{
    if (state->phase != KV_STANDBY_IDLE || !state->base.id) return -EINVAL;
    if (st->fs.newest.kind == KV_SNAPSHOT_MANUAL) return 0;
    uint32_t manual = 0;
    for (struct fs_snapshot s = {0}; fs_snapshot_next(&st->fs, s.id, &s);) manual += s.kind == KV_SNAPSHOT_MANUAL;
    if (manual >= KV_SNAPSHOTS_PER_KIND) return -EMLINK;
    return kv__named_take(st, KV_SNAPSHOT_MANUAL, "diverged", index);
}

static int run_step(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op, uint64_t index)
{
    struct reader in = reader_of(op->data);
    struct kv_snapshot_ref first = kv_snapshot_ref_decode(&in);
    struct kv_snapshot_ref second = op->mode == KV_STEP_REBASE ? kv_snapshot_ref_decode(&in) : first;
    if (!reader_done(&in)) return -EINVAL;
    if (!fs_import_ready(&st->fs)) return -EAGAIN;
    switch (op->mode) {
    case KV_STEP_COPY:
    case KV_STEP_COMPARE:
        return begin(st, state, op, first);
    case KV_STEP_REBASE:
        return rebase(st, state, first, second);
    case KV_STEP_REWIND:
        return rewind_part(st, state, index);
    case KV_STEP_PUBLISH:
        return publish(st, state, op, index);
    case KV_STEP_KEEP:
        return keep_tree(st, state, index);
    default:
        return -EINVAL;
    }
}

static int note(struct kv_site_state *state, const struct kv_op *op)
{
    struct kv_standby_progress noted, *progress = &state->progress;
    struct reader in = reader_of(op->data);
    if (op->flags & KV_STANDBY_REPAIR) {
        state->repair = true;
        return 0;
    }
    kv_standby_progress_decode(&in, &noted);
    memcpy(progress->name, noted.name, sizeof noted.name);
    memcpy(progress->error, noted.error, sizeof noted.error);
    progress->max_lag_s = noted.max_lag_s;
    progress->final =
        noted.final && state->phase == KV_STANDBY_IDLE && kv_same_snapshot(noted.origin, progress->origin);
    return reader_done(&in) ? 0 : -EINVAL;
}

/* ---- changes of the role ---- */

static int demote(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op, uint64_t index)
{
    if (op->name.n != sizeof state->pusher) return -EINVAL;
    memcpy(state->pusher, op->name.p, op->name.n);
    if (state->role != KV_SITE_PRIMARY) return 0;
    state->role = KV_SITE_DEMOTED;
    state->progress = (struct kv_standby_progress){0};
    return take_base(st, state, KV_SNAPSHOT_MANUAL, "demoted", index);
}

/* A standby never deletes snapshots for space. This setting protects its history after a promotion too. */
static int keep_when_full(struct kv__store *st, uint64_t index)
{
    const struct kv_op op = {.code = KV_WHEN_FULL_SET, .mode = KV_WHEN_FULL_KEEP};
    return kv__named_exec(st, &op, index, &(struct kv_reply){0});
}

static int follow(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op, uint64_t index)
{
    struct fs_attr root;
    enum kv_site_role before = state->role;
    bool pushed = op->flags & KV_STANDBY_PUSHED;
    if (pushed && before == KV_SITE_PRIMARY) return -EPERM;
    if (!pushed) memset(state->pusher, 0, sizeof state->pusher);
    if (before == KV_SITE_STANDBY) return 0;
    state->role = KV_SITE_STANDBY;
    state->progress = (struct kv_standby_progress){.as_of = st->wall, .max_lag_s = KV_STANDBY_MAX_LAG_S};
    bool unused = !st->fs.newest.id && fs_getattr(&st->fs, FS_ROOT_INO, &root) == 0 && !root.size && !root.has_xattr;
    if (before == KV_SITE_DEMOTED) return 0;
    state->base = (struct kv_snapshot_ref){0};
    return unused ? keep_when_full(st, index) : take_base(st, state, KV_SNAPSHOT_MANUAL, "diverged", index);
}

/* The role changes with the last part of the rewind, so an abandoned promotion leaves a working standby. The base
 * stays, because the old source needs it to follow. */
static int promote(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op, uint64_t index)
{
    if (state->role == KV_SITE_PRIMARY) return -EALREADY;
    if (!state->base.id) return -ENODATA;
    if (!state->progress.final && !(op->flags & KV_STANDBY_FORCE)) return -EPERM;
    state->step++;
    int err = state->phase == KV_STANDBY_IDLE ? 0 : rewind_part(st, state, index);
    if (err || state->phase != KV_STANDBY_IDLE) return err;
    if (!state->progress.final) fs_reserve_inos(&st->fs, SKIPPED_INOS + hash_mix((uint64_t)st->wall) % SKIP_JITTER);
    for (struct fs_volume volume = {0}; fs_volume_next(&st->fs, volume.id, &volume);) kv__alias_add(&st->fs, volume.id);
    if (state->role == KV_SITE_STANDBY) { /* Imports have made no events. */
        kv__history_cut(&st->history);
        kv__history_cut(&st->feed.ring);
    }
    *state =
        (struct kv_site_state){.step = state->step, .base = state->base, .progress.origin = state->progress.origin};
    return 0;
}

static int change_state(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op, struct fs_loc loc)
{
    if (op->code == KV_STANDBY_DEMOTE) return demote(st, state, op, loc.index);
    if (op->code == KV_STANDBY_FOLLOW) return follow(st, state, op, loc.index);
    if (op->code == KV_STANDBY_PROMOTE) return promote(st, state, op, loc.index);
    if (state->role != KV_SITE_STANDBY) return -EPERM;
    if (op->code == KV_STANDBY_NOTE) return note(state, op);
    if (op->off != state->step) return QE_MISMATCH;
    state->step = kv_standby_next_step(op);
    return op->code == KV_STANDBY_IMPORT ? import(st, state, op, loc) : run_step(st, state, op, loc.index);
}

int kv__standby_exec(struct kv__store *st, const struct kv_op *op, struct fs_loc loc, struct kv_reply *reply)
{
    if (st->level < LEVEL_0_6) return -EOPNOTSUPP;
    if (op->code == KV_STANDBY_ADD || op->code == KV_STANDBY_REMOVE || op->code == KV_STANDBY_REPORT)
        return kv__standby_list_exec(st, op, reply);
    if (op->code == KV_STANDBY_DEMOTE || op->code == KV_STANDBY_FOLLOW) {
        kv__pins_session_ends(st, st->cur.id); /* This ends the session's SNAPSHOT_PREPARE. */
        buf_clear(&st->draft);
        kv__silent_list(st, &st->draft);
        reply->data = buf_slice(&st->draft);
    }
    struct kv_site_state state = kv__site_state(st);
    int err = change_state(st, &state, op, loc);
    if (!err) kv__site_save(st, &state);
    reply->off = state.role;
    return err;
}
