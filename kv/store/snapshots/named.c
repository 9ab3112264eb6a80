/* named.c - see named.h. */
#include "kv/store/snapshots/named.h"

#include <stdio.h>

#include "base/scoped.h"
#include "fs/accounts/adoption.h"
#include "fs/snapshots/omitted.h"
#include "kv/proto/first_schedule.h"
#include "kv/store/snapshots/holds.h"
#include "kv/store/snapshots/last_day.h"
#include "kv/store/snapshots/last_whole.h"
#include "kv/store/leases/silent.h"
#include "kv/store/snapshots/schedule.h"
#include "kv/store/snapshots/volume_snapshots.h"
#include "kv/store/standbys/site.h"

/* A copy stays for this long after the next one, for the programs that have entered it through `latest`. */
#define COPY_GRACE_NS ((uint64_t)3600 * NS_PER_S)
#define COPIES_MAX    32U

static const uint8_t SCHEDULE_KEY[] = {ROW_SCHEDULE};

enum stored_choice { CHOSE_DEFAULT, CHOSE_KEEP, CHOSE_DELETE };

struct schedule_row {
    struct kv_schedule schedule;
    uint64_t slot[KV_SNAPSHOT_KINDS];
    uint64_t expired;
    int64_t expired_at;
    enum stored_choice when_full;
};

static struct schedule_row load_row(const struct omap *map)
{
    struct schedule_row row = {0};
    struct slice bytes;
    if (!omap_get(map, slice_of(SCHEDULE_KEY, sizeof SCHEDULE_KEY), &bytes)) return row;
    struct reader in = reader_of(bytes);
    kv_schedule_decode(&in, &row.schedule);
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++) row.slot[kind] = get_u64(&in);
    row.expired = get_u64(&in);
    row.expired_at = get_i64(&in);
    if (reader_left(&in)) row.when_full = get_u8(&in);
    return reader_done(&in) ? row : (struct schedule_row){0};
}

static void save_row(struct omap *map, const struct schedule_row *row)
{
    struct buf bytes = {0};
    kv_schedule_encode(&row->schedule, &bytes);
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++) put_u64(&bytes, row->slot[kind]);
    put_u64(&bytes, row->expired);
    put_i64(&bytes, row->expired_at);
    if (row->when_full) put_u8(&bytes, (uint8_t)row->when_full);
    omap_put(map, slice_of(SCHEDULE_KEY, sizeof SCHEDULE_KEY), buf_slice(&bytes));
    buf_free(&bytes);
}

/* No other name starts with a dot, so the hidden snapshots are adjacent. Start with the name KV_HIDDEN_PREFIX. */
static bool next_hidden(const struct fs *fs, struct fs_snapshot *snapshot)
{
    return fs_snapshot_next_named(fs, snapshot->name, snapshot) && snapshot->kind == KV_SNAPSHOT_HIDDEN;
}

struct fs_snapshot_totals kv__named_totals(const struct fs *fs)
{
    struct fs_snapshot_totals totals = fs_snapshot_totals(fs);
    totals.count -= totals.of_volumes;
    for (struct fs_snapshot s = {.name = slice_str(KV_HIDDEN_PREFIX)}; next_hidden(fs, &s);) totals.count--;
    return totals;
}

struct kv_snapshot_summary kv__named_summary(const struct kv__store *st)
{
    struct schedule_row row = load_row(st->map);
    return (struct kv_snapshot_summary){kv__named_totals(&st->fs), row.schedule, row.expired, row.expired_at};
}

/* ---- manual snapshots ---- */

static uint32_t count_kind(const struct fs *fs, unsigned kind, uint32_t after)
{
    uint32_t count = 0;
    for (struct fs_snapshot s = {.id = after}; fs_snapshot_next(fs, s.id, &s);) count += s.kind == kind;
    return count;
}

static uint64_t wall_seconds(const struct kv__store *st) { return st->wall > 0 ? (uint64_t)st->wall / NS_PER_S : 0; }

static struct slice unused_name(const struct kv__store *st, const char *word, char name[KV__NAME_BYTES])
{
    return kv__unused_snapshot_name(&st->fs, 0, word, wall_seconds(st), name);
}

static int create_snapshot(struct kv__store *st, struct fs_snapshot *snapshot)
{
    const int err = fs_snapshot_create(&st->fs, snapshot);
    if (!err && st->site == KV_SITE_STANDBY) fs_snapshot_omit_absent(&st->fs);
    return err;
}

static int create_manual(struct kv__store *st, const struct kv_op *op, uint64_t index, struct kv_reply *reply)
{
    char name[KV__NAME_BYTES];
    struct fs_snapshot snapshot = {
        .index = index,
        .time = st->wall,
        .name = op->name.n ? op->name : unused_name(st, kv_snapshot_kind_name(KV_SNAPSHOT_MANUAL), name)};
    kv__pins_session_ends(st, st->cur.id); /* This ends the session's SNAPSHOT_PREPARE. */
    if (kv_snapshot_name_problem(snapshot.name)) return -EINVAL;
    if (count_kind(&st->fs, KV_SNAPSHOT_MANUAL, 0) >= KV_SNAPSHOTS_PER_KIND) return -EMLINK;
    int err = create_snapshot(st, &snapshot);
    if (!err && st->site == KV_SITE_STANDBY)
        kv__origin_share(st, snapshot.id - 1, kv__origin_of(st, kv__site_state(st).base));
    reply->off = snapshot.id;
    if (op->code == KV_SNAPSHOT_TAKE) {
        buf_clear(&st->draft);
        kv__silent_list(st, &st->draft);
        reply->data = buf_slice(&st->draft);
    }
    return err;
}

int kv__named_take(struct kv__store *st, enum kv_snapshot_kind kind, const char *word, uint64_t index)
{
    char name[KV__NAME_BYTES];
    struct fs_snapshot snapshot = {
        .kind = (uint8_t)kind, .index = index, .time = st->wall, .name = unused_name(st, word, name)};
    return create_snapshot(st, &snapshot);
}

int kv__named_delete(struct kv__store *st, uint32_t id)
{
    int err = kv__snapshot_discard(&st->fs, id);
    kv__site_put(st, KV__SITE_ORIGIN, id, slice_str(""));
    fs_donors_prune(st->local.donors, &st->fs);
    return err;
}

/* ---- copies and hidden snapshots ---- */

void kv__named_hide(struct kv__store *st, uint32_t id)
{
    char name[KV__NAME_BYTES];
    check(st->level >= LEVEL_0_7);
    snprintf(name, sizeof name, KV_HIDDEN_PREFIX "%u", id);
    fs_snapshot_relabel(&st->fs, id, KV_SNAPSHOT_HIDDEN, slice_str(name));
}

void kv__named_reveal(struct kv__store *st, uint32_t id, const char *word)
{
    char name[KV__NAME_BYTES];
    struct fs_snapshot snapshot;
    if (fs_snapshot_get(&st->fs, id, &snapshot) && snapshot.kind == KV_SNAPSHOT_HIDDEN)
        fs_snapshot_relabel(&st->fs, id, KV_SNAPSHOT_COPY, unused_name(st, word, name));
}

static bool feeds_standbys(const struct kv__store *st)
{
    return st->site == KV_SITE_PRIMARY && kv__standby_next(st, &(struct kv_standby){0});
}

void kv__named_offer_whole(struct kv__store *st, uint64_t index)
{
    if (fs_snapshot_is_whole(st->map, st->fs.newest.id) || !feeds_standbys(st)) return;
    if (kv__named_take(st, KV_SNAPSHOT_COPY, "whole", index) == 0) kv__named_hide(st, st->fs.newest.id);
}

/* Returns whether kv__named_offer_whole() would have to replace the snapshot. */
static bool is_offered(const struct kv__store *st, uint32_t id)
{
    uint32_t previous = 0;
    if (st->level < LEVEL_0_12 || id != st->fs.newest.id || !feeds_standbys(st)) return false;
    for (struct fs_snapshot s = {0}; fs_snapshot_next(&st->fs, s.id, &s) && s.id < id;) previous = s.id;
    return !fs_snapshot_is_whole(st->map, previous);
}

void kv__named_prune_hidden(struct kv__store *st)
{
    const struct fs_snapshot start = {.name = slice_str(KV_HIDDEN_PREFIX)};
    for (struct fs_snapshot s = start; next_hidden(&st->fs, &s);)
        if (!kv__standby_needs(st, s.id) && !is_offered(st, s.id) && kv__named_delete(st, s.id) == 0) s = start;
}

/* Without its base, a standby could have to compare all files. */
static int delete_or_hide(struct kv__store *st, const struct fs_snapshot *snapshot)
{
    if (st->level < LEVEL_0_7 || st->site == KV_SITE_STANDBY || snapshot->kind == KV_SNAPSHOT_HIDDEN ||
        !kv__standby_holds(st, snapshot->id))
        return kv__named_delete(st, snapshot->id);
    kv__named_hide(st, snapshot->id);
    return 0;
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
void kv__named_prune_copies(struct kv__store *st)
{
    uint32_t kept = 0, middle = 0;
    for (struct fs_snapshot copy = {.id = kv__site_past(st).kept_through}; fs_snapshot_next(&st->fs, copy.id, &copy);) {
        if (copy.kind != KV_SNAPSHOT_COPY || kv__is_held(st->map, copy.id) || kv__standby_needs(st, copy.id)) continue;
        if (is_outdated(st, &copy))
            kv__named_delete(st, copy.id);
        else if (++kept == COPIES_MAX / 2)
            middle = copy.id;
    }
    if (kept >= COPIES_MAX) kv__named_delete(st, middle);
}

/* ---- the schedule ---- */

static bool is_due(const struct schedule_row *row, unsigned kind, uint64_t now_s)
{
    return row->schedule.keep[kind] && row->slot[kind] != kv__slot_start(&row->schedule, kind, now_s);
}

bool kv__named_due(const struct kv__store *st, uint64_t now_s)
{
    if (st->site != KV_SITE_PRIMARY || fs_adoption_root(&st->fs)) return false;
    struct schedule_row row = load_row(st->map);
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++)
        if (is_due(&row, kind, now_s)) return true;
    return false;
}

static bool outlives_schedule(const struct kv__store *st, uint32_t id)
{
    return kv__is_held(st->map, id) || kv__standby_needs(st, id) || kv__is_last_whole(st->map, id);
}

static void keep_newest(struct kv__store *st, unsigned kind, uint32_t keep)
{
    uint32_t kept_through = kv__site_past(st).kept_through, count = count_kind(&st->fs, kind, kept_through);
    for (struct fs_snapshot s = {.id = kept_through}; count > keep && fs_snapshot_next(&st->fs, s.id, &s);)
        if (s.kind == kind && (outlives_schedule(st, s.id) || kv__named_delete(st, s.id) == 0)) count--;
}

/* The snapshots of a kind that is no longer scheduled stay. */
void kv__named_delete_surplus(struct kv__store *st)
{
    struct kv_schedule schedule = load_row(st->map).schedule;
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++)
        if (schedule.keep[kind]) keep_newest(st, kind, schedule.keep[kind]);
    kv__named_prune_hidden(st);
}

/* A standby copies only the last snapshot of one run, and the shared origin lets it find the others too. */
static void run_schedule(struct kv__store *st, uint64_t now_s, uint64_t index)
{
    uint32_t before = st->fs.newest.id;
    struct schedule_row row = load_row(st->map);
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++) {
        char name[KV__NAME_BYTES];
        if (!is_due(&row, kind, now_s)) continue;
        row.slot[kind] = kv__slot_start(&row.schedule, kind, now_s);
        save_row(st->map, &row);
        struct fs_snapshot other, snapshot = {.kind = (uint8_t)kind, .index = index, .time = st->wall};
        snapshot.name = kv__snapshot_name(kv_snapshot_kind_name(kind), row.slot[kind], name);
        if (fs_snapshot_named(&st->fs, snapshot.name, &other)) continue;
        keep_newest(st, kind, row.schedule.keep[kind] - 1);
        if (create_snapshot(st, &snapshot) == 0 && !kv__keeps_own_history(st)) fs_snapshot_omit_unscheduled(&st->fs);
    }
    if (st->fs.newest.id > before && !fs_snapshot_is_whole(st->map, st->fs.newest.id)) {
        kv__named_offer_whole(st, index);
        kv__named_prune_hidden(st);
    }
    if (kv__standby_next(st, &(struct kv_standby){0}))
        kv__origin_share(st, before, (struct kv_origin){.original = kv__snapshot_ref(&st->fs.newest)});
}

void kv__named_run_schedule(struct kv__store *st, uint64_t index) { run_schedule(st, wall_seconds(st), index); }

static int set_schedule(struct kv__store *st, struct slice encoded)
{
    struct schedule_row row = load_row(st->map);
    struct reader in = reader_of(encoded);
    if (!kv_schedule_decode(&in, &row.schedule)) return -EINVAL;
    const bool if_first = st->level >= LEVEL_0_13 && reader_left(&in);
    if ((if_first && get_u8(&in) != KV_SCHEDULE_IF_FIRST) || !reader_done(&in)) return -EINVAL;
    if (if_first && omap_get(st->map, slice_of(SCHEDULE_KEY, sizeof SCHEDULE_KEY), &(struct slice){0})) return 0;
    save_row(st->map, &row);
    kv__named_delete_surplus(st);
    return 0;
}

static int set_when_full(struct kv__store *st, uint32_t when_full)
{
    struct schedule_row row = load_row(st->map);
    const bool keeps_day = st->level >= LEVEL_0_14;
    if (when_full > (keeps_day ? KV_WHEN_FULL_KEEP_DAY : KV_WHEN_FULL_KEEP)) return -EINVAL;
    row.when_full = when_full == KV_WHEN_FULL_KEEP ? CHOSE_KEEP : CHOSE_DEFAULT;
    if (when_full == KV_WHEN_FULL_DELETE && keeps_day) row.when_full = CHOSE_DELETE;
    save_row(st->map, &row);
    return 0;
}

enum kv_when_full kv__named_when_full(const struct kv__store *st)
{
    const enum stored_choice choice = st->site == KV_SITE_PRIMARY ? load_row(st->map).when_full : CHOSE_KEEP;
    if (choice == CHOSE_KEEP) return KV_WHEN_FULL_KEEP;
    return choice == CHOSE_DEFAULT && st->level >= LEVEL_0_14 ? KV_WHEN_FULL_KEEP_DAY : KV_WHEN_FULL_DELETE;
}

/* Such a snapshot may always go, so that an absent standby cannot fill its source. */
static bool is_kept_only_for_standby(const struct kv__store *st, const struct fs_snapshot *snapshot)
{
    if (st->site != KV_SITE_PRIMARY || snapshot->kind >= KV_SNAPSHOT_KINDS || !kv__standby_needs(st, snapshot->id))
        return false;
    uint32_t newer = 0, keep = load_row(st->map).schedule.keep[snapshot->kind];
    for (struct fs_snapshot s = *snapshot; fs_snapshot_next(&st->fs, s.id, &s);) newer += s.kind == snapshot->kind;
    return keep && newer >= keep;
}

bool kv__named_expirable(const struct kv__store *st, const struct fs_snapshot *snapshot)
{
    if (snapshot->volume) return false;
    if (snapshot->kind == KV_SNAPSHOT_HIDDEN) return st->site == KV_SITE_PRIMARY || !kv__site_holds(st, snapshot->id);
    if (snapshot->id <= kv__site_past(st).kept_through) return false;
    if (kv__named_when_full(st) == KV_WHEN_FULL_KEEP && !is_kept_only_for_standby(st, snapshot)) return false;
    return snapshot->kind != KV_SNAPSHOT_MANUAL && !kv__is_held(st->map, snapshot->id);
}

bool kv__named_protected(const struct kv__store *st, const struct fs_snapshot *snapshot)
{
    check(!snapshot->volume);
    if (snapshot->kind == KV_SNAPSHOT_HIDDEN) return st->site != KV_SITE_PRIMARY;
    return snapshot->kind == KV_SNAPSHOT_MANUAL || snapshot->id <= kv__site_past(st).kept_through ||
           kv__named_when_full(st) == KV_WHEN_FULL_KEEP;
}

bool kv__is_history(const struct kv__store *st, const struct fs_snapshot *s)
{
    return s->kind != KV_SNAPSHOT_MANUAL && s->kind < KV_SNAPSHOT_KINDS && !is_kept_only_for_standby(st, s);
}

static uint32_t last_day_of_0_14(const struct kv__store *st, int64_t wall)
{
    struct fs_snapshot old = {0};
    uint32_t first = 0;
    for (struct fs_snapshot s = {0}; fs_snapshot_next(&st->fs, s.id, &s);) {
        if (!kv__is_history(st, &s)) continue;
        if (!first) first = s.id;
        if (kv_has_age(&s, wall, kv__day_old_s(st->level)) && (!old.id || s.time >= old.time)) old = s;
    }
    return old.id ? old.id : first;
}

static struct kv_last_day choose_last_day(const struct kv__store *st, int64_t wall, const struct fs_yield *survey)
{
    SCOPED_BUF shares = {0};
    struct kv_last_day day = {.wall = wall};
    if (kv__named_when_full(st) != KV_WHEN_FULL_KEEP_DAY) return day;
    if (st->level < LEVEL_0_15) return (struct kv_last_day){.old.id = last_day_of_0_14(st, wall)};
    if (survey) fs_yield_shares(survey, &shares);
    const struct fs_yield_share *share = (const struct fs_yield_share *)shares.p;
    size_t at = 0, count = shares.n / sizeof *share;
    for (struct fs_snapshot s = {0}; fs_snapshot_next(&st->fs, s.id, &s);) {
        while (at < count && share[at].id < s.id) at++;
        if (kv__is_history(st, &s))
            kv_last_day_consider(&day, &s, at < count && share[at].id == s.id ? share[at].bytes : 0);
    }
    return day;
}

uint32_t kv__last_day_snapshot(const struct kv__store *st, int64_t wall, const struct fs_yield *survey)
{
    const struct kv_last_day day = choose_last_day(st, wall, survey);
    return kv_last_day_id(&day);
}

uint32_t kv__last_day_guarded(const struct kv__store *st, int64_t wall)
{
    return choose_last_day(st, wall, NULL).old.id;
}

static void expire(struct kv__store *st, uint64_t id)
{
    struct schedule_row row = load_row(st->map);
    struct fs_snapshot snapshot;
    if (!fs_snapshot_get(&st->fs, id, &snapshot) || !kv__named_expirable(st, &snapshot)) return;
    if (snapshot.id == kv__last_day_guarded(st, st->wall)) return; /* An earlier entry may have deleted an older one. */
    kv__named_delete(st, snapshot.id);
    row.expired++;
    row.expired_at = st->wall;
    save_row(st->map, &row);
}

/* ---- holds ---- */

static int set_hold(struct kv__store *st, const struct kv_op *op)
{
    struct fs_snapshot snapshot;
    if (op->flags & ~(uint32_t)KV_HOLD_END) return -EINVAL;
    bool found = (fs_tag_of(op->off) ? fs_snapshot_tagged : fs_snapshot_get)(&st->fs, op->off, &snapshot);
    if (!found) return op->flags & KV_HOLD_END ? 0 : -ESTALE;
    if (!(op->flags & KV_HOLD_END))
        kv__hold_add(st->map, snapshot.id, st->cur.id);
    else if (kv__hold_remove(st->map, snapshot.id, st->cur.id))
        snapshot.volume ? kv__volume_snapshots_trim(st, snapshot.volume) : kv__named_delete_surplus(st);
    return 0;
}

static void set_last_whole(struct kv__store *st, const struct kv_op *op)
{
    kv__last_whole_exec(st->map, op);
    kv__named_delete_surplus(st);
}

void kv__named_session_ends(struct kv__store *st, uint64_t session)
{
    struct fs_snapshot snapshot;
    bool any = false;
    for (uint32_t id = 0; (id = kv__hold_remove_next(st->map, id, session)); any = true)
        if (fs_snapshot_get(&st->fs, id, &snapshot) && snapshot.volume) kv__volume_snapshots_trim(st, snapshot.volume);
    if (any) kv__named_delete_surplus(st);
}

static int execute(struct kv__store *st, const struct kv_op *op, uint64_t index, struct kv_reply *reply)
{
    struct fs_snapshot snapshot;
    if (st->level < kv__op_info(op->code)->level) return -EOPNOTSUPP;
    switch (op->code) {
    case KV_SNAPSHOT_HOLD:
        return set_hold(st, op);
    case KV_SNAPSHOT_CREATE:
    case KV_SNAPSHOT_TAKE:
        return create_manual(st, op, index, reply);
    case KV_SNAPSHOT_DELETE:
        return fs_snapshot_named(&st->fs, op->name, &snapshot) ? delete_or_hide(st, &snapshot) : -ENOENT;
    case KV_WHEN_FULL_SET:
        return set_when_full(st, op->mode);
    case KV_SNAPSHOT_SCHEDULE:
        return set_schedule(st, op->data);
    default:
        if (op->off2 & KV__DUE_LAST_WHOLE && st->level >= LEVEL_0_9)
            set_last_whole(st, op);
        else if (op->off2)
            expire(st, op->off2);
        else if (st->site == KV_SITE_PRIMARY && !fs_adoption_root(&st->fs))
            run_schedule(st, min_u64(op->off, KV__TIME_MAX_S), index);
        kv__named_prune_copies(st);
        return 0;
    }
}

int kv__named_exec(struct kv__store *st, const struct kv_op *op, uint64_t index, struct kv_reply *reply)
{
    int err = execute(st, op, index, reply);
    kv__named_offer_whole(st, index);
    return err;
}
