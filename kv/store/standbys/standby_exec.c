/* standby_exec.c - the role of a cluster. See standby_exec.h.
 *
 * Promotion and failback rewind the tree with a local delta. A forced promotion skips inode numbers, so none ever
 * names two files.
 *
 * - A source recognizes a standby by its *site key*, a secret in the standby's replicated state. A cluster id is
 *   public, and `recover` changes it.
 * - A snapshot's *origin* is the id, log index and nanosecond of its original. That is unique without a cluster id,
 *   and survives `recover` and chains of promotions.
 * - A transfer from an older snapshot leaves the base as it is. `latest` and a forced promotion must not go back in
 *   time.
 * - The last snapshot of a demoted source counts as current only while all standbys report. A silent one may have
 *   been promoted.
 * - Lost data returns to its old address, on the nodes that have lost it. That repairs all snapshots at once, and a
 *   source cannot change intact history.
 * - A file with unreadable data is withheld, and a hidden snapshot keeps what has arrived. A hole would read as
 *   zeros, and the next delta needs the exact tree. */
#include "kv/store/standbys/standby_exec.h"

#include "fs/snapshots/unsent.h"
#include "kv/store/identities/alias.h"
#include "kv/store/snapshots/named.h"
#include "kv/store/leases/silent.h"

/* The old source may have used further inode numbers. The jitter separates two standbys that are both promoted. */
#define SKIPPED_INOS (UINT64_C(1) << 32)
#define SKIP_JITTER  (UINT64_C(1) << 31)

/* ---- refusals ---- */

static bool is_base(const struct kv__store *st, struct slice name)
{
    struct fs_snapshot snapshot;
    return fs_snapshot_named(&st->fs, name, &snapshot) && kv__site_holds(st, snapshot.id);
}

/* A streamed change needs an exclusive lease, and only a primary grants those. */
int kv__site_refusal(const struct kv__store *st, const struct kv_op *op)
{
    if (st->site == KV_SITE_PRIMARY) return 0;
    bool standby = st->site == KV_SITE_STANDBY;
    switch (kv__op_info(op->code)->where) {
    case KV_WHERE_ANY:
        return 0;
    case KV_WHERE_WRITABLE:
        return -EROFS;
    case KV_WHERE_PRIMARY:
        break;
    case KV_WHERE_SOURCE:
        return standby ? QE_STANDBY : 0;
    case KV_WHERE_VARIES:
        if (op->code == KV_SNAPSHOT_DELETE) return is_base(st, op->name) ? QE_STANDBY : 0;
        if (op->code == KV_SNAPSHOT_CREATE || op->code == KV_SNAPSHOT_TAKE)
            return standby && kv__site_state(st).phase == KV_STANDBY_IDLE ? 0 : QE_STANDBY;
    }
    return QE_STANDBY;
}

/* ---- changes of the role ---- */

static const uint8_t NO_MACHINE[IDENTITY_ID_BYTES];

/* No row lists a former pusher, so its identity must not stay able to read. */
static void set_pusher(struct kv__store *st, struct kv_site_state *state, const uint8_t machine[IDENTITY_ID_BYTES])
{
    if (st->level >= LEVEL_0_7 && memcmp(state->pusher, machine, sizeof state->pusher) != 0)
        kv__standby_revoke(st, state->pusher);
    memcpy(state->pusher, machine, sizeof state->pusher);
}

static uint64_t next_ino(struct kv__store *st) { return fs_reserve_inos(&st->fs, 0); }

static int demote(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op, uint64_t index)
{
    if (op->name.n != sizeof state->pusher) return -EINVAL;
    set_pusher(st, state, op->name.p);
    if (state->role != KV_SITE_PRIMARY) return 0;
    state->role = KV_SITE_DEMOTED;
    state->progress = (struct kv_standby_progress){0};
    return kv__transfer_take_base(st, state, KV_SNAPSHOT_MANUAL, "demoted", index);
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
    if (!pushed) set_pusher(st, state, NO_MACHINE);
    memcpy(state->pairing, state->pusher, sizeof state->pairing);
    state->dialer = 0;
    if (before == KV_SITE_STANDBY) return 0;
    state->role = KV_SITE_STANDBY;
    state->progress = (struct kv_standby_progress){.as_of = st->wall, .max_lag_s = KV_STANDBY_MAX_LAG_S};
    bool empty = fs_getattr(&st->fs, FS_ROOT_INO, &root) == 0 && !root.size && !root.has_xattr;
    if (before == KV_SITE_PRIMARY) {
        state->base = (struct kv_snapshot_ref){0};
        int err = empty && !st->fs.newest.id ? keep_when_full(st, index)
                                             : kv__transfer_take_base(st, state, KV_SNAPSHOT_MANUAL, "diverged", index);
        if (err) return err;
    }
    if (st->level < LEVEL_0_7) return 0;
    fs_unsent_keep_own(&st->fs);
    struct kv__site_past past = kv__site_past(st);
    past.followed_at = st->wall;
    past.own_files = empty ? 0 : state->base.id;
    past.end_ino = empty ? 0 : next_ino(st);
    past.source_ino = 0;
    kv__site_past_save(st, &past);
    return 0;
}

/* A second drill continues with the numbers of the first, or else some hundred drills would use them all. */
static bool has_skipped_inos(struct kv__store *st)
{
    const struct kv__site_past past = kv__site_past(st);
    return past.source_ino && past.end_ino == next_ino(st) && past.end_ino >= past.source_ino + SKIPPED_INOS / 2;
}

/* A final copy shows only that the source has stopped. With force, another standby may have taken over too. */
static bool may_have_rival(const struct kv__store *st, const struct kv_site_state *state, const struct kv_op *op)
{
    return !state->progress.final || (st->level >= LEVEL_0_7 && op->flags & KV_STANDBY_FORCE);
}

/* A base that withholds files does not equal its origin, and the old source must not assume that it does. */
static void remember_promotion(struct kv__store *st, struct kv_site_state *state)
{
    struct kv__site_past past = {
        .kept_through = kv__site_past(st).kept_through, .first_ino = next_ino(st), .promoted_at = st->wall};
    if (state->role == KV_SITE_STANDBY) past.kept_through = st->fs.newest.id;
    kv__site_past_save(st, &past);
    set_pusher(st, state, NO_MACHINE);
    if (!state->partial) return;
    kv__named_reveal(st, state->partial, "partial");
    state->progress.origin = (struct kv_snapshot_ref){0};
}

/* A service would start on the empty volume, and make a new database there. */
static void mark_absent_volumes(struct fs *fs)
{
    struct fs_volume volume;
    for (uint64_t id = 0; (id = fs_unsent_next(fs, id));) {
        if (!fs_volume_get(fs, id, &volume) || !fs_unsent_is_absent(fs, &volume)) continue;
        fs_volume_switch(fs, id, FS_VOLUME_UNFINISHED, true);
        fs_volume_advise(fs, id, slice_str("it has --no-standby, so its files have stayed at the former source"));
    }
    fs_unsent_release_own(fs);
}

/* The role changes with the last part of the rewind, so an abandoned promotion leaves a working standby. The base
 * stays, because the old source needs it to follow. */
static int promote(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op, uint64_t index)
{
    if (state->role == KV_SITE_PRIMARY) return -EALREADY;
    if (!state->base.id) return -ENODATA;
    if (!state->progress.final && !(op->flags & KV_STANDBY_FORCE)) return -EPERM;
    state->step++;
    int err = state->phase == KV_STANDBY_IDLE ? 0 : kv__transfer_rewind(st, state, index);
    if (err || state->phase != KV_STANDBY_IDLE) return err;
    if (may_have_rival(st, state, op) && !has_skipped_inos(st))
        fs_reserve_inos(&st->fs, SKIPPED_INOS + hash_mix((uint64_t)st->wall) % SKIP_JITTER);
    for (struct fs_volume volume = {0}; fs_volume_next(&st->fs, volume.id, &volume);) kv__alias_add(&st->fs, volume.id);
    if (state->role == KV_SITE_STANDBY) { /* Imports have made no events. */
        kv__history_cut(&st->local.history);
        kv__history_cut(&st->local.feed.ring);
        mark_absent_volumes(&st->fs);
    }
    if (st->level >= LEVEL_0_7) remember_promotion(st, state);
    *state =
        (struct kv_site_state){.step = state->step, .base = state->base, .progress.origin = state->progress.origin};
    return 0;
}

/* ---- other operations ---- */

/* A successor has inherited some of this cluster's inode numbers with their files, and has skipped the others. */
static void recognize_successor(struct kv__store *st, int64_t origin_time)
{
    struct kv__site_past past = kv__site_past(st);
    past.follows_successor = origin_time > past.promoted_at && kv__standby_has_copied(st, origin_time);
    kv__site_past_save(st, &past);
}

/* The new step ends any transfer of the machine that is displaced. */
static int claim(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op)
{
    if (op->name.n != sizeof state->pairing || op->name2.n != KV_SITE_KEY_BYTES) return -EINVAL;
    bool is_other = memcmp(state->pairing, op->name.p, op->name.n) != 0;
    if (is_other && !(op->flags & KV_STANDBY_FORCE) && memcmp(state->pairing, NO_MACHINE, sizeof NO_MACHINE) != 0)
        return QE_MISMATCH;
    if (!kv__site_get(st, KV__SITE_KEY, 0).n) kv__site_put(st, KV__SITE_KEY, 0, op->name2);
    memcpy(state->pairing, op->name.p, op->name.n);
    state->dialer = op->ino;
    state->step += is_other;
    recognize_successor(st, (int64_t)op->off);
    return 0;
}

static int supply(const struct kv__store *st, const struct kv_op *op)
{
    if (op->data.n > FS_DELTA_DATA_MAX || op->off2 > UINT32_MAX - FS_DELTA_DATA_MAX) return -EINVAL;
    if (st->cb.supplied)
        st->cb.supplied(st->cb.arg, (struct node_range){op->off, (uint32_t)op->off2, (uint32_t)op->data.n}, op->data.p);
    return 0;
}

static int store_settings(struct kv__store *st, struct slice settings)
{
    if (settings.n > KV_STANDBY_SET_MAX) return -E2BIG;
    kv__site_put(st, KV__SITE_SETTINGS, 0, settings);
    return 0;
}

static int release(struct kv__store *st, uint64_t *deleted)
{
    struct kv__site_past past = kv__site_past(st);
    uint32_t before = fs_snapshot_totals(&st->fs).count;
    if (!past.kept_through) return -EALREADY;
    past.kept_through = 0;
    kv__site_past_save(st, &past);
    kv__named_prune_copies(st);
    kv__named_delete_surplus(st);
    *deleted = before - fs_snapshot_totals(&st->fs).count;
    return 0;
}

static int change_state(struct kv__store *st, struct kv_site_state *state, const struct kv_op *op, struct fs_loc loc)
{
    if (op->code == KV_STANDBY_DEMOTE) return demote(st, state, op, loc.index);
    if (op->code == KV_STANDBY_FOLLOW) return follow(st, state, op, loc.index);
    if (op->code == KV_STANDBY_PROMOTE) return promote(st, state, op, loc.index);
    if (state->role != KV_SITE_STANDBY) return -EPERM;
    if (op->code == KV_STANDBY_CLAIM) return claim(st, state, op);
    return op->code == KV_STANDBY_SUPPLY ? supply(st, op) : kv__transfer_exec(st, state, op, loc);
}

int kv__standby_exec(struct kv__store *st, const struct kv_op *op, struct fs_loc loc, struct kv_reply *reply)
{
    if (st->level < kv__op_info(op->code)->level) return -EOPNOTSUPP;
    if (op->code == KV_STANDBY_SET) return store_settings(st, op->data);
    if (op->code == KV_STANDBY_RELEASE) return release(st, &reply->off);
    /* A base from 0.6.0 has its origin only in the state, which is about to change. */
    if (op->code != KV_STANDBY_IMPORT) kv__origin_save(st, kv__origin_of(st, kv__site_state(st).base));
    if (op->code == KV_STANDBY_ADD || op->code == KV_STANDBY_REMOVE || op->code == KV_STANDBY_REPORT ||
        op->code == KV_STANDBY_PAIR) {
        int err = kv__standby_list_exec(st, op, reply);
        kv__named_offer_whole(st, loc.index);
        return err;
    }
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
