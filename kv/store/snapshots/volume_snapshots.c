/* volume_snapshots.c - see volume_snapshots.h. */
#include "kv/store/snapshots/volume_snapshots.h"

#include "base/scoped.h"
#include "fs/snapshots/of_volume.h"
#include "kv/proto/volume_snapshots.h"
#include "kv/store/leases/silent.h"
#include "kv/store/snapshots/holds.h"
#include "kv/store/snapshots/schedule.h"
#include "kv/store/snapshots/volume_schedule.h"
#include "kv/store/standbys/site.h"

enum {
    WITH_HELD_MAX = 2 * KV_SNAPSHOTS_PER_VOLUME, /* A volume's schedule pauses if holds keep this many. */
    PAUSE_S = 10,                                /* until a paused schedule is tried again */
    RUN_WORK = 2048,                             /* Each snapshot of a volume counts once toward this, */
    COPY_WORK = 16 * RUN_WORK,                   /* or toward this when a standby publishes a copy, */
    VOLUME_WORK = 16                             /* and each volume this many times. */
};

_Static_assert(2 * KV_SNAPSHOTS_OF_VOLUMES <= FS_VOLUME_SNAPSHOTS_MAX, "held snapshots need a margin");

/* ---- claims ---- */

struct census {
    uint32_t of_kind[KV_SNAPSHOT_KINDS], total;
};

static struct census census_after(const struct fs *fs, uint64_t volume, uint32_t after)
{
    struct census census = {0};
    check(volume);
    for (struct fs_snapshot s = {.id = after}; fs_volume_snapshot_next(fs, volume, s.id, &s); census.total++)
        census.of_kind[s.kind < KV_SNAPSHOT_KINDS ? s.kind : KV_SNAPSHOT_MANUAL]++;
    return census;
}

static struct census census_of(const struct fs *fs, uint64_t volume) { return census_after(fs, volume, 0); }

static uint32_t claim_of(const struct census *census, const struct kv_schedule *schedule)
{
    uint32_t claim = census->of_kind[KV_SNAPSHOT_MANUAL];
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++)
        claim += schedule->keep[kind] ? schedule->keep[kind] : census->of_kind[kind];
    return claim;
}

static int may_claim(const struct omap *map, uint32_t before, uint32_t after)
{
    if (after <= before) return 0;
    if (after > KV_SNAPSHOTS_PER_VOLUME) return -EMLINK;
    return kv__volume_claims_load(map) + (after - before) > KV_SNAPSHOTS_OF_VOLUMES ? -ENFILE : 0;
}

static void change_claim(struct omap *map, uint32_t before, uint32_t after)
{
    const uint32_t claims = kv__volume_claims_load(map);
    kv__volume_claims_save(map, claims - (uint32_t)min_u64(claims, before) + after);
}

/* ---- promises ---- */

static uint64_t wall_seconds(const struct kv__store *st) { return st->wall > 0 ? (uint64_t)st->wall / NS_PER_S : 0; }

/* Returns the time until which the snapshot stays, or 0. */
static uint64_t promise_of(const struct kv__store *st, uint64_t volume, uint32_t id)
{
    if (st->site != KV_SITE_STANDBY) return 0;
    for (struct reader in = reader_of(kv__volume_promises_load(st->map, volume)); reader_left(&in) && !in.bad;) {
        const uint32_t promised = get_u32(&in);
        const uint64_t until = get_u64(&in);
        if (promised == id) return until;
    }
    return 0;
}

static bool is_promised(const struct kv__store *st, const struct fs_snapshot *s)
{
    return promise_of(st, s->volume, s->id) > wall_seconds(st);
}

/* The time counts from now, because the history has not aged while no copy arrived. */
static void make_promises(struct kv__store *st, uint64_t volume, const struct kv_schedule *former)
{
    SCOPED_BUF promises = {0};
    const uint32_t keep = former->keep[KV_SNAPSHOT_EVERY];
    uint32_t newer = census_of(&st->fs, volume).of_kind[KV_SNAPSHOT_EVERY];
    for (struct fs_snapshot s = {0}; fs_volume_snapshot_next(&st->fs, volume, s.id, &s);) {
        if (s.kind != KV_SNAPSHOT_EVERY) continue;
        const uint64_t earlier = promise_of(st, volume, s.id), slots = keep - min_u64(keep, --newer);
        put_u32(&promises, s.id);
        put_u64(&promises, earlier ? earlier : wall_seconds(st) + slots * former->every_s);
    }
    kv__volume_promises_save(st->map, volume, buf_slice(&promises));
}

/* Only a period that the standby's owner sets ends the promises. */
static void review_promises(struct kv__store *st, const struct kv_op *op, const struct kv_schedule *wanted)
{
    const struct kv_schedule own = kv__volume_schedule_load(st->map, op->ino).schedule;
    if (op->code != KV_VSNAP_IMPORT && wanted->keep[KV_SNAPSHOT_EVERY])
        kv__volume_promises_save(st->map, op->ino, (struct slice){0});
    else if (st->site == KV_SITE_STANDBY && own.keep[KV_SNAPSHOT_EVERY] && own.every_s != wanted->every_s)
        make_promises(st, op->ino, &own);
}

/* Returns whether the volume stays within its limit if the period's next snapshot is taken. */
static bool promises_leave_room(const struct kv__store *st, uint64_t volume, const struct kv_schedule *schedule)
{
    const struct census census = census_of(&st->fs, volume);
    uint32_t count = census.of_kind[KV_SNAPSHOT_EVERY] + 1, beyond = 0;
    for (struct fs_snapshot s = {0}; fs_volume_snapshot_next(&st->fs, volume, s.id, &s);)
        if (s.kind == KV_SNAPSHOT_EVERY && count-- > schedule->keep[s.kind]) beyond += is_promised(st, &s);
    return !beyond || claim_of(&census, schedule) + beyond <= KV_SNAPSHOTS_PER_VOLUME;
}

/* ---- manual snapshots ---- */

/* A standby can lose the volume and keep its snapshots. */
static int create(struct kv__store *st, struct fs_snapshot *snapshot)
{
    SCOPED_BUF key = {0};
    const int err = fs_snapshot_create(&st->fs, snapshot);
    if (!err && st->level >= LEVEL_0_15 && fs_volume_key(&st->fs, snapshot->volume, &key) == 0)
        kv__volume_last_key_save(st->map, snapshot->volume, buf_slice(&key));
    return err;
}

static int check_volume(const struct fs *fs, uint64_t id)
{
    struct fs_volume volume;
    if (!fs_volume_get(fs, id, &volume)) return -ENODEV;
    return volume.no_snapshots ? -EPERM : 0;
}

static int take(struct kv__store *st, const struct kv_op *op, uint64_t index, struct kv_reply *reply)
{
    char name[KV__NAME_BYTES];
    const uint64_t now_s = wall_seconds(st);
    struct fs_snapshot other, snapshot = {.index = index, .time = st->wall, .volume = op->ino, .name = op->name};
    int err = check_volume(&st->fs, op->ino);
    if (err) return err;
    if (!op->name.n)
        snapshot.name = kv__unused_snapshot_name(&st->fs, op->ino, kv_snapshot_kind_name(snapshot.kind), now_s, name);
    if (kv_snapshot_name_problem(snapshot.name)) return -EINVAL;
    if (fs_volume_snapshot_named(&st->fs, op->ino, snapshot.name, &other)) return -EEXIST;
    const struct census census = census_of(&st->fs, op->ino);
    const struct kv_schedule schedule = kv__volume_schedule_load(st->map, op->ino).schedule;
    const uint32_t claim = claim_of(&census, &schedule);
    err = may_claim(st->map, claim, claim + 1);
    if (!err) err = create(st, &snapshot);
    if (err) return err;
    change_claim(st->map, 0, 1);
    buf_clear(&st->draft);
    kv__silent_list(st, &st->draft);
    reply->off = snapshot.id;
    reply->data = buf_slice(&st->draft);
    return 0;
}

static int delete_named(struct kv__store *st, const struct kv_op *op)
{
    struct fs_snapshot snapshot;
    if (!op->ino || !fs_volume_snapshot_named(&st->fs, op->ino, op->name, &snapshot)) return -ENOENT;
    const struct kv_schedule schedule = kv__volume_schedule_load(st->map, op->ino).schedule;
    if (snapshot.kind >= KV_SNAPSHOT_KINDS || !schedule.keep[snapshot.kind]) change_claim(st->map, 1, 0);
    const int err = kv__snapshot_discard(&st->fs, snapshot.id);
    if (fs_volume_snapshot_next(&st->fs, op->ino, 0, &snapshot)) return err;
    kv__volume_promises_save(st->map, op->ino, (struct slice){0});
    kv__volume_last_key_save(st->map, op->ino, (struct slice){0});
    return err;
}

/* ---- schedules ---- */

bool kv__keeps_own_history(const struct kv__store *st)
{
    return st->site == KV_SITE_STANDBY && st->level >= LEVEL_0_14;
}

static bool runs_schedules(const struct kv__store *st)
{
    return st->site == KV_SITE_PRIMARY || kv__keeps_own_history(st);
}

/* The snapshots of a kind that is no longer scheduled stay, and so do those that a promotion has kept. Returns how many
 * others the volume had. */
static uint32_t delete_surplus(struct kv__store *st, uint64_t volume, const struct kv_schedule *schedule)
{
    const uint32_t kept_through = st->level >= LEVEL_0_14 ? kv__site_past(st).kept_through : 0;
    struct census census = census_after(&st->fs, volume, kept_through);
    for (struct fs_snapshot s = {.id = kept_through}; fs_volume_snapshot_next(&st->fs, volume, s.id, &s);) {
        if (s.kind >= KV_SNAPSHOT_KINDS || !schedule->keep[s.kind]) continue;
        if (census.of_kind[s.kind]-- > schedule->keep[s.kind] && !kv__is_held(st->map, s.id) && !is_promised(st, &s))
            kv__snapshot_discard(&st->fs, s.id);
    }
    return census.total;
}

void kv__volume_snapshots_trim(struct kv__store *st, uint64_t volume)
{
    const struct kv_schedule schedule = kv__volume_schedule_load(st->map, volume).schedule;
    if (kv_schedule_total(&schedule) && runs_schedules(st)) delete_surplus(st, volume, &schedule);
}

/* Switching a schedule off always succeeds. So does an import, although a former source may have further snapshots. */
static int replace_schedule(struct kv__store *st, uint64_t volume, const struct kv_schedule *schedule)
{
    struct kv__volume_schedule row = kv__volume_schedule_load(st->map, volume);
    const struct census census = census_of(&st->fs, volume);
    const uint32_t before = claim_of(&census, &row.schedule), after = claim_of(&census, schedule);
    int err = kv_schedule_total(schedule) && st->site != KV_SITE_STANDBY ? may_claim(st->map, before, after) : 0;
    if (err) return err;
    change_claim(st->map, before, after);
    row.schedule = *schedule;
    row.idle_from = row.idle_until = 0;
    kv__volume_schedule_save(st->map, volume, &row);
    kv__volume_snapshots_trim(st, volume);
    return 0;
}

void kv__volume_snapshots_forget(struct kv__store *st, uint64_t volume)
{
    if (st->level >= LEVEL_0_13) check(replace_schedule(st, volume, &(struct kv_schedule){0}) == 0);
}

bool kv__volume_is_vanishing(const struct fs *fs, uint64_t volume)
{
    return fs->level >= LEVEL_0_13 && fs_volume_get(fs, volume, &(struct fs_volume){0}) &&
           fs_volume_of(fs, volume) != volume;
}

/* Returns a schedule that keeps all that the standby's or the source's would, or the standby's if that is too much. */
static struct kv_schedule lengthened(const struct kv__store *st, uint64_t volume, struct kv_schedule of_source)
{
    const struct kv_schedule own = kv__volume_schedule_load(st->map, volume).schedule;
    const struct census census = census_of(&st->fs, volume);
    struct kv_schedule both = {.every_s = (uint32_t)max_u64(own.every_s, of_source.every_s)};
    if (st->level >= LEVEL_0_15 && of_source.every_s) both.every_s = of_source.every_s;
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++) {
        const uint32_t present = own.keep[kind] || !of_source.keep[kind] ? own.keep[kind] : census.of_kind[kind];
        both.keep[kind] = (uint32_t)max_u64(present, of_source.keep[kind]);
        check(both.keep[kind] >= own.keep[kind]);
    }
    return kv_schedule_total(&both) <= KV_SNAPSHOTS_PER_VOLUME ? both : own;
}

static int set_schedule(struct kv__store *st, const struct kv_op *op)
{
    struct kv_schedule schedule = {0};
    struct reader in = reader_of(op->data);
    if (!kv_schedule_decode(&in, &schedule) || !reader_done(&in)) return -EINVAL;
    if (op->code == KV_VSNAP_IMPORT && st->site != KV_SITE_STANDBY) return QE_MISMATCH;
    if (op->code == KV_VSNAP_IMPORT && kv__volume_is_vanishing(&st->fs, op->ino)) return -ENODEV;
    if (op->code == KV_VSNAP_SCHEDULE && !runs_schedules(st)) return QE_STANDBY;
    if (kv_schedule_total(&schedule) > KV_SNAPSHOTS_PER_VOLUME) return -EMLINK;
    int err = kv_schedule_total(&schedule) || !op->ino ? check_volume(&st->fs, op->ino) : 0;
    if (!err && op->code == KV_VSNAP_IMPORT && kv__keeps_own_history(st)) schedule = lengthened(st, op->ino, schedule);
    if (!err && st->level >= LEVEL_0_15) review_promises(st, op, &schedule);
    return err ? err : replace_schedule(st, op->ino, &schedule);
}

/* Snapshots of a half-finished rollback would displace the one that is needed to finish it. */
static bool is_paused(const struct kv__store *st, uint64_t id)
{
    const struct fs *fs = &st->fs;
    struct fs_volume volume = {0};
    fs_volume_get(fs, id, &volume);
    if (volume.no_standby && st->site == KV_SITE_STANDBY) return true; /* No file arrives. */
    return volume.unfinished || census_of(fs, id).total >= WITH_HELD_MAX;
}

/* The new snapshots come first, so that a failure to take one deletes none. Returns the work that it has done. */
static uint32_t run_volume(struct kv__store *st, uint64_t volume, uint64_t now_s, uint64_t index)
{
    struct kv__volume_schedule row = kv__volume_schedule_load(st->map, volume);
    if (is_paused(st, volume)) {
        row.idle_from = now_s;
        row.idle_until = now_s + PAUSE_S;
        kv__volume_schedule_save(st->map, volume, &row);
        return WITH_HELD_MAX;
    }
    row.idle_from = 0;
    row.idle_until = UINT64_MAX;
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++) {
        char name[KV__NAME_BYTES];
        if (!row.schedule.keep[kind]) continue;
        const uint64_t start = kv__slot_start(&row.schedule, kind, now_s);
        struct fs_snapshot snapshot = {.kind = (uint8_t)kind, .index = index, .time = st->wall, .volume = volume};
        snapshot.name = kv__snapshot_name(kv_snapshot_kind_name(kind), start, name);
        if (start != row.slot[kind] && (kind != KV_SNAPSHOT_EVERY || promises_leave_room(st, volume, &row.schedule)))
            create(st, &snapshot);
        row.slot[kind] = start;
        row.idle_from = max_u64(row.idle_from, start);
        row.idle_until = min_u64(row.idle_until, kv__slot_end(&row.schedule, kind, now_s));
    }
    check(row.idle_from <= now_s && now_s < row.idle_until);
    kv__volume_schedule_save(st->map, volume, &row);
    return VOLUME_WORK + delete_surplus(st, volume, &row.schedule);
}

/* A volume can vanish without a VOLUME_DELETE while the cluster is a standby. */
static void run_schedules(struct kv__store *st, uint64_t now_s, uint64_t index, uint32_t most_work)
{
    uint64_t volume;
    for (uint32_t work = 0; work < most_work && (volume = kv__volume_schedule_due(st->map, now_s));) {
        if (check_volume(&st->fs, volume) == 0) {
            work += run_volume(st, volume, now_s, index);
        } else {
            work += KV_SNAPSHOTS_PER_VOLUME;
            kv__volume_snapshots_forget(st, volume);
        }
    }
}

void kv__volume_snapshots_publish(struct kv__store *st, uint64_t index)
{
    if (kv__keeps_own_history(st) && st->wall > 0) run_schedules(st, wall_seconds(st), index, COPY_WORK);
}

int kv__volume_snapshots_exec(struct kv__store *st, const struct kv_op *op, uint64_t index, struct kv_reply *reply)
{
    if (st->level < LEVEL_0_13) return -EOPNOTSUPP;
    switch (op->code) {
    case KV_VSNAP_TAKE:
        return take(st, op, index, reply);
    case KV_VSNAP_DELETE:
        return delete_named(st, op);
    case KV_VSNAP_SCHEDULE:
    case KV_VSNAP_IMPORT:
        return set_schedule(st, op);
    default:
        if (st->site == KV_SITE_PRIMARY) run_schedules(st, min_u64(op->off, KV__TIME_MAX_S), index, RUN_WORK);
        return 0;
    }
}
