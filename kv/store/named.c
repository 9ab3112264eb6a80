/* named.c - see named.h. */
#include "kv/store/named.h"

#include <stdio.h>

#include "kv/store/holds.h"
#include "kv/store/silent.h"
#include "base/calendar.h"
#include "kv/store/standby.h"

enum { MINUTE_S = 60, HOUR_S = 60 * MINUTE_S, DAY_S = 24 * HOUR_S, WEEK_S = 7 * DAY_S, NAME_BYTES = 80 };
#define MONDAY_OFFSET_S ((uint64_t)3 * DAY_S) /* 1970 began on a Thursday. */
#define TIME_MAX_S      ((uint64_t)INT64_MAX / NS_PER_S)

static const uint8_t SCHEDULE_KEY[] = {ROW_SCHEDULE};

struct schedule_row {
    struct kv_schedule schedule;
    uint64_t slot[KV_SNAPSHOT_KINDS];
    uint64_t expired;
    int64_t expired_at;
    enum kv_when_full when_full;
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

struct kv_snapshot_summary kv__named_summary(const struct kv__store *st)
{
    struct schedule_row row = load_row(st->map);
    return (struct kv_snapshot_summary){fs_snapshot_totals(&st->fs), row.schedule, row.expired, row.expired_at};
}

/* ---- names ---- */

/* Formats a name such as "daily-20260131-000000", in UTC. */
static size_t format_name(char name[NAME_BYTES], const char *word, uint64_t time_s)
{
    struct utc t = utc_of(time_s);
    return (size_t)snprintf(name, NAME_BYTES, "%s-%04u%02u%02u-%02u%02u%02u", word, t.year, t.month, t.day, t.hour,
                            t.minute, t.second);
}

/* ---- manual snapshots ---- */

static uint32_t count_kind(const struct fs *fs, unsigned kind)
{
    uint32_t count = 0;
    for (struct fs_snapshot s = {0}; fs_snapshot_next(fs, s.id, &s);) count += s.kind == kind;
    return count;
}

static uint64_t wall_seconds(const struct kv__store *st) { return st->wall > 0 ? (uint64_t)st->wall / NS_PER_S : 0; }

static struct slice unused_name(const struct kv__store *st, const char *word, char name[NAME_BYTES])
{
    struct fs_snapshot other;
    size_t length = format_name(name, word, wall_seconds(st));
    for (unsigned serial = 2; fs_snapshot_named(&st->fs, slice_str(name), &other); serial++)
        snprintf(name + length, NAME_BYTES - length, "-%u", serial);
    return slice_str(name);
}

static int create_manual(struct kv__store *st, const struct kv_op *op, uint64_t index, struct kv_reply *reply)
{
    char name[NAME_BYTES];
    struct fs_snapshot snapshot = {
        .index = index,
        .time = st->wall,
        .name = op->name.n ? op->name : unused_name(st, kv_snapshot_kind_name(KV_SNAPSHOT_MANUAL), name)};
    kv__pins_session_ends(st, st->cur.id); /* This ends the session's SNAPSHOT_PREPARE. */
    if (kv_snapshot_name_problem(snapshot.name)) return -EINVAL;
    if (count_kind(&st->fs, KV_SNAPSHOT_MANUAL) >= KV_SNAPSHOTS_PER_KIND) return -EMLINK;
    int err = fs_snapshot_create(&st->fs, &snapshot);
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
    char name[NAME_BYTES];
    struct fs_snapshot snapshot = {
        .kind = (uint8_t)kind, .index = index, .time = st->wall, .name = unused_name(st, word, name)};
    return fs_snapshot_create(&st->fs, &snapshot);
}

int kv__named_delete(struct kv__store *st, uint32_t id)
{
    omap_free(st->fs.gaps);
    st->fs.gaps = omap_new();
    int err = fs_snapshot_delete(&st->fs, id);
    fs_donors_prune(st->donors, &st->fs);
    return err;
}

/* ---- the schedule ---- */

static uint64_t slot_start(const struct kv_schedule *schedule, unsigned kind, uint64_t now_s)
{
    const uint64_t periods[KV_SNAPSHOT_KINDS] = {0, HOUR_S, DAY_S, WEEK_S, schedule->every_s};
    uint64_t into = (now_s + (kind == KV_SNAPSHOT_WEEKLY ? MONDAY_OFFSET_S : 0)) % periods[kind];
    return now_s - min_u64(now_s, into);
}

static bool is_due(const struct schedule_row *row, unsigned kind, uint64_t now_s)
{
    return row->schedule.keep[kind] && row->slot[kind] != slot_start(&row->schedule, kind, now_s);
}

bool kv__named_due(const struct kv__store *st, uint64_t now_s)
{
    if (st->site != KV_SITE_PRIMARY) return false;
    struct schedule_row row = load_row(st->map);
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++)
        if (is_due(&row, kind, now_s)) return true;
    return false;
}

static void keep_newest(struct kv__store *st, unsigned kind, uint32_t keep)
{
    uint32_t count = count_kind(&st->fs, kind);
    for (struct fs_snapshot s = {0}; count > keep && fs_snapshot_next(&st->fs, s.id, &s);)
        if (s.kind == kind &&
            (kv__is_held(st->map, s.id) || kv__standby_needs(st, s.id) || kv__named_delete(st, s.id) == 0))
            count--;
}

/* The snapshots of a kind that is no longer scheduled stay. */
void kv__named_delete_surplus(struct kv__store *st)
{
    struct kv_schedule schedule = load_row(st->map).schedule;
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++)
        if (schedule.keep[kind]) keep_newest(st, kind, schedule.keep[kind]);
}

static void run_schedule(struct kv__store *st, uint64_t now_s, uint64_t index)
{
    struct schedule_row row = load_row(st->map);
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++) {
        char name[NAME_BYTES];
        if (!is_due(&row, kind, now_s)) continue;
        row.slot[kind] = slot_start(&row.schedule, kind, now_s);
        save_row(st->map, &row);
        struct fs_snapshot other, snapshot = {.kind = (uint8_t)kind, .index = index, .time = st->wall};
        snapshot.name = slice_of(name, format_name(name, kv_snapshot_kind_name(kind), row.slot[kind]));
        if (fs_snapshot_named(&st->fs, snapshot.name, &other)) continue;
        keep_newest(st, kind, row.schedule.keep[kind] - 1);
        fs_snapshot_create(&st->fs, &snapshot);
    }
}

void kv__named_run_schedule(struct kv__store *st, uint64_t index) { run_schedule(st, wall_seconds(st), index); }

static int set_schedule(struct kv__store *st, struct slice encoded)
{
    struct schedule_row row = load_row(st->map);
    struct reader in = reader_of(encoded);
    if (!kv_schedule_decode(&in, &row.schedule) || !reader_done(&in)) return -EINVAL;
    save_row(st->map, &row);
    kv__named_delete_surplus(st);
    return 0;
}

static int set_when_full(struct kv__store *st, uint32_t when_full)
{
    struct schedule_row row = load_row(st->map);
    if (when_full > KV_WHEN_FULL_KEEP) return -EINVAL;
    row.when_full = when_full;
    save_row(st->map, &row);
    return 0;
}

enum kv_when_full kv__named_when_full(const struct kv__store *st)
{
    return st->site == KV_SITE_PRIMARY ? load_row(st->map).when_full : KV_WHEN_FULL_KEEP;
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
    if (kv__named_when_full(st) == KV_WHEN_FULL_KEEP && !is_kept_only_for_standby(st, snapshot)) return false;
    return snapshot->kind != KV_SNAPSHOT_MANUAL && !kv__is_held(st->map, snapshot->id);
}

static void expire(struct kv__store *st, uint64_t id)
{
    struct schedule_row row = load_row(st->map);
    struct fs_snapshot snapshot;
    if (!fs_snapshot_get(&st->fs, id, &snapshot) || !kv__named_expirable(st, &snapshot)) return;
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
        kv__named_delete_surplus(st);
    return 0;
}

void kv__named_session_ends(struct kv__store *st, uint64_t session)
{
    if (kv__holds_remove(st->map, session)) kv__named_delete_surplus(st);
}

int kv__named_exec(struct kv__store *st, const struct kv_op *op, uint64_t index, struct kv_reply *reply)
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
        return fs_snapshot_named(&st->fs, op->name, &snapshot) ? kv__named_delete(st, snapshot.id) : -ENOENT;
    case KV_WHEN_FULL_SET:
        return set_when_full(st, op->mode);
    case KV_SNAPSHOT_SCHEDULE:
        return set_schedule(st, op->data);
    default:
        if (op->off2)
            expire(st, op->off2);
        else if (st->site == KV_SITE_PRIMARY)
            run_schedule(st, min_u64(op->off, TIME_MAX_S), index);
        kv__standby_prune_copies(st);
        return 0;
    }
}
