/* schedule.c - see schedule.h. */
#include "kv/store/snapshots/schedule.h"

#include <stdio.h>

#include "base/calendar.h"
#include "fs/snapshots/of_volume.h"

enum { MINUTE_S = 60, HOUR_S = 60 * MINUTE_S, DAY_S = 24 * HOUR_S, WEEK_S = 7 * DAY_S };
#define MONDAY_OFFSET_S ((uint64_t)3 * DAY_S) /* 1970 began on a Thursday. */

uint64_t kv__period_of(const struct kv_schedule *schedule, unsigned kind)
{
    const uint64_t periods[KV_SNAPSHOT_KINDS] = {0, HOUR_S, DAY_S, WEEK_S, schedule->every_s};
    check(kind < KV_SNAPSHOT_KINDS && periods[kind]);
    return periods[kind];
}

static uint64_t time_in_slot(const struct kv_schedule *schedule, unsigned kind, uint64_t now_s)
{
    return (now_s + (kind == KV_SNAPSHOT_WEEKLY ? MONDAY_OFFSET_S : 0)) % kv__period_of(schedule, kind);
}

uint64_t kv__slot_start(const struct kv_schedule *schedule, unsigned kind, uint64_t now_s)
{
    return now_s - min_u64(now_s, time_in_slot(schedule, kind, now_s));
}

uint64_t kv__slot_end(const struct kv_schedule *schedule, unsigned kind, uint64_t now_s)
{
    return now_s + kv__period_of(schedule, kind) - time_in_slot(schedule, kind, now_s);
}

struct slice kv__snapshot_name(const char *word, uint64_t time_s, char name[KV__NAME_BYTES])
{
    struct utc t = utc_of(time_s);
    snprintf(name, KV__NAME_BYTES, "%s-%04u%02u%02u-%02u%02u%02u", word, t.year, t.month, t.day, t.hour, t.minute,
             t.second);
    return slice_str(name);
}

struct slice kv__unused_snapshot_name(const struct fs *fs, uint64_t volume, const char *word, uint64_t time_s,
                                      char name[KV__NAME_BYTES])
{
    struct fs_snapshot other;
    size_t length = kv__snapshot_name(word, time_s, name).n;
    for (unsigned serial = 2; fs_snapshot_named_in(fs, volume, slice_str(name), &other); serial++)
        snprintf(name + length, KV__NAME_BYTES - length, "-%u", serial);
    return slice_str(name);
}

int kv__snapshot_discard(struct fs *fs, uint32_t id)
{
    omap_free(fs->local.gaps);
    fs->local.gaps = omap_new();
    return fs_snapshot_delete(fs, id);
}
