/* standby_list.c - what a source records about its standbys. See standby_exec.h. */
#include "fs/snapshots/omitted.h"
#include "kv/store/snapshots/named.h"
#include "kv/store/identities/ownership.h"
#include "kv/store/standbys/standby_exec.h"
#include "kv/store/identities/tokens.h"

static bool can_never_report(const struct kv__store *st, const struct kv_standby *standby)
{
    struct kv_machine machine;
    if (standby->progress.name[0]) return false;
    if (kv__token_verdict(st, standby->machine)) return true;
    return !kv__token_recorded(st, standby->machine) && !kv__token_user(st, standby->machine, &machine);
}

static int add(struct kv__store *st, const uint8_t machine[IDENTITY_ID_BYTES])
{
    struct kv_standby added = {0};
    unsigned count = 0;
    for (struct kv_standby other = {0}; kv__standby_next(st, &other);) {
        if (can_never_report(st, &other))
            kv__standby_delete(st, &other);
        else
            count++;
    }
    if (count >= KV_STANDBYS_MAX) return -EMLINK;
    memcpy(added.machine, machine, sizeof added.machine);
    kv__standby_save(st, &added);
    return 0;
}

/* A promoted cluster keeps its last copy for the old source, until a standby has something newer. */
static void release_base(struct kv__store *st, struct kv_snapshot_ref copied)
{
    struct kv_site_state state = kv__site_state(st);
    if (state.role != KV_SITE_PRIMARY || !state.base.id || copied.id <= state.base.id) return;
    struct kv_site_state released = {.step = state.step};
    if (st->level >= LEVEL_0_7) released.progress.origin = state.progress.origin;
    kv__site_save(st, &released);
}

/* A standby that withholds files or has lost its base knows better than this cluster how old its files are. */
static void note_contact(const struct kv__store *st, struct kv_standby *standby, int64_t reported_as_of)
{
    struct kv_standby_progress *progress = &standby->progress;
    progress->as_of = progress->origin.id ? kv__origin_of(st, progress->origin).original.time : st->wall;
    if ((!progress->origin.id || progress->error[0]) && reported_as_of < progress->as_of)
        progress->as_of = reported_as_of;
    if (progress->origin.id) standby->remembered = progress->origin.time;
    if (!kv_standby_has_failed(progress)) standby->seen_at = st->wall;
}

static void take_flags(const struct kv__store *st, struct kv_standby *standby, unsigned flags)
{
    if (st->level < LEVEL_0_9 && flags) flags = KV_REPORT_DAMAGED;
    if (!(flags & KV_REPORT_DAMAGE_UNKNOWN)) standby->damaged = flags & KV_REPORT_DAMAGED;
    standby->takes_blocks = flags & KV_REPORT_TAKES_BLOCKS;
    standby->omits_volumes = st->level >= LEVEL_0_15 && flags & KV_REPORT_OMITS;
}

static int report(struct kv__store *st, struct kv_standby *standby, struct slice encoded, uint64_t *has)
{
    struct kv_standby_progress *progress = &standby->progress;
    struct reader in = reader_of(encoded);
    int64_t as_of = progress->name[0] ? progress->as_of : st->wall;
    kv_standby_progress_decode(&in, progress);
    if (st->level >= LEVEL_0_8 && reader_left(&in)) take_flags(st, standby, get_u8(&in));
    if (!reader_done(&in) || !identity_name_valid(progress->name)) return -EINVAL;
    int64_t origin_time = progress->origin.time, reported_as_of = progress->as_of;
    if (!kv__snapshot_exists(&st->fs, progress->origin)) progress->origin = (struct kv_snapshot_ref){0};
    if (!kv__snapshot_exists(&st->fs, progress->target)) progress->target = (struct kv_snapshot_ref){0};
    if (!fs_snapshot_is_whole(st->map, progress->target.id)) progress->target = (struct kv_snapshot_ref){0};
    progress->as_of = progress->origin.id ? progress->origin.time : as_of;
    *has = (progress->origin.id ? KV_HAS_ORIGIN : 0) | (progress->target.id ? KV_HAS_TARGET : 0);
    if (st->level >= LEVEL_0_7) note_contact(st, standby, reported_as_of);
    if ((st->level >= LEVEL_0_7 ? standby->remembered : progress->as_of) == origin_time) *has |= KV_REMEMBERS_ORIGIN;
    kv__standby_save(st, standby);
    release_base(st, progress->origin);
    return 0;
}

/* ---- one row for each site ---- */

void kv__standby_revoke(struct kv__store *st, const uint8_t machine[IDENTITY_ID_BYTES])
{
    const struct kv_op of_token = kv__token_revoke_op(machine);
    const struct kv_op of_machine = kv__machine_revoke_op(machine, st->wall / (int64_t)NS_PER_MS);
    if (kv__token_recorded(st, machine)) kv__token_revoke_exec(st, &of_token);
    kv__machine_revoke_exec(st, &of_machine);
}

_Static_assert(KV_ENROLL_NONCE_BYTES == KV_SITE_KEY_BYTES, "both secrets are compared alike");
static const uint8_t NO_SECRET[KV_SITE_KEY_BYTES];

static bool is_same_secret(const uint8_t *a, const uint8_t *b)
{
    return memcmp(a, NO_SECRET, sizeof NO_SECRET) != 0 && memcmp(a, b, sizeof NO_SECRET) == 0;
}

/* A row of 0.6.0 has no site key, but a machine presents all its tokens with one nonce, which is secret too. */
static bool is_same_site(const struct kv__store *st, const struct kv_standby *a, const struct kv_standby *b)
{
    struct kv_machine first, second;
    if (is_same_secret(a->key, b->key)) return true;
    return kv__token_user(st, a->machine, &first) && kv__token_user(st, b->machine, &second) &&
           is_same_secret(first.nonce, second.nonce);
}

static void replace_earlier_rows(struct kv__store *st, struct kv_standby *standby)
{
    for (struct kv_standby other = {0}; kv__standby_next(st, &other);) {
        if (memcmp(other.machine, standby->machine, sizeof other.machine) == 0 || !is_same_site(st, standby, &other))
            continue;
        if (!standby->progress.name[0]) {
            standby->progress = other.progress;
            standby->remembered = other.remembered;
        }
        kv__standby_revoke(st, other.machine);
        kv__standby_delete(st, &other);
    }
}

/* Only a token that has never reported can replace a row, and no row changes its site. */
static int pair(struct kv__store *st, struct kv_standby *standby, const struct kv_op *op)
{
    if (op->name2.n && op->name2.n != sizeof standby->key) return -EINVAL;
    if (op->flags & KV_STANDBY_PROMOTED && !standby->progress.name[0]) { /* It resigns before it has ever followed. */
        kv__standby_revoke(st, standby->machine);
        kv__standby_delete(st, standby);
        return 0;
    }
    if (op->name2.n && memcmp(standby->key, NO_SECRET, sizeof NO_SECRET) == 0)
        memcpy(standby->key, op->name2.p, op->name2.n);
    if (!standby->progress.name[0]) replace_earlier_rows(st, standby);
    standby->dialer = op->ino;
    standby->promoted_at = op->flags & KV_STANDBY_PROMOTED ? st->wall : 0;
    kv__standby_save(st, standby);
    return 0;
}

/* The standby may have been promoted, and this cluster may follow it later. */
static void remove_row(struct kv__store *st, const struct kv_standby *standby)
{
    const int64_t copied[] = {standby->remembered, standby->progress.target.time};
    for (size_t i = 0; st->level >= LEVEL_0_7 && i < sizeof copied / sizeof *copied; i++)
        if (copied[i]) kv__site_put(st, KV__SITE_REMOVED, (uint64_t)copied[i], slice_str("\1"));
    kv__standby_delete(st, standby);
}

int kv__standby_list_exec(struct kv__store *st, const struct kv_op *op, struct kv_reply *reply)
{
    struct kv_standby standby;
    if (op->name.n != IDENTITY_ID_BYTES) return -EINVAL;
    bool known = kv__standby_find(st, op->name.p, &standby);
    if (op->code == KV_STANDBY_ADD) return known ? 0 : add(st, op->name.p);
    if (!known) return -ENOENT;
    if (op->code == KV_STANDBY_PAIR) return pair(st, &standby, op);
    if (op->code == KV_STANDBY_REMOVE) remove_row(st, &standby);
    int err = op->code == KV_STANDBY_REPORT ? report(st, &standby, op->data, &reply->off) : 0;
    kv__named_delete_surplus(st);
    return err;
}

/* ---- what queries show ---- */

/* A standby that has stopped reporting may have been promoted, and may have newer files than this cluster. */
int64_t kv__standby_current_at(const struct kv__store *st)
{
    int64_t at = st->site == KV_SITE_DEMOTED ? st->wall : 0;
    for (struct kv_standby standby = {0}; kv__standby_next(st, &standby);)
        if (standby.progress.name[0] && standby.seen_at < at) at = standby.seen_at;
    return at;
}

bool kv__standby_next_shown(const struct kv__store *st, struct kv_standby *standby)
{
    struct kv_standby_progress *progress = &standby->progress;
    struct kv_machine machine;
    if (!kv__standby_next(st, standby)) return false;
    if (!progress->name[0] && kv__token_user(st, standby->machine, &machine) && !kv__machine_revoked(st, &machine)) {
        memcpy(progress->name, machine.name, sizeof progress->name);
        progress->as_of = machine.joined_ms * (int64_t)NS_PER_MS;
        progress->max_lag_s = KV_STANDBY_MAX_LAG_S;
    }
    bool final = progress->final && kv_same_snapshot(progress->origin, kv__site_state(st).base);
    if (final && kv__standby_current_at(st) > progress->as_of) progress->as_of = kv__standby_current_at(st);
    return true;
}
