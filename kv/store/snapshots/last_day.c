/* last_day.c - see last_day.h. */
#include "kv/store/snapshots/last_day.h"

#include "kv/store/snapshots/named.h"
#include "kv/store/snapshots/schedule.h"
#include "kv/store/store.h"

#define NEVER UINT64_MAX

/* The first snapshot of a kind may be from the end of its slot. */
static bool lasts_a_day(const struct kv__store *st, const struct kv_schedule *schedule, unsigned kind)
{
    return !schedule->keep[kind] ||
           (schedule->keep[kind] - 1) * kv__period_of(schedule, kind) >= kv__day_old_s(st->level);
}

/* Returns when the schedule will have taken `count` more snapshots of the kind. */
static uint64_t time_of_next(const struct kv_schedule *schedule, unsigned kind, uint32_t count, uint64_t now_s)
{
    if (!schedule->keep[kind]) return NEVER;
    return kv__slot_end(schedule, kind, now_s) + kv__period_of(schedule, kind) * (max_u64(count, 1) - 1);
}

/* Returns when a snapshot that is newer than `id` will be a day old. */
static uint64_t time_of_successor(const struct kv__store *st, const struct kv_schedule *schedule, uint32_t id,
                                  uint64_t now_s)
{
    uint64_t taken = NEVER;
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++)
        if (lasts_a_day(st, schedule, kind)) taken = min_u64(taken, time_of_next(schedule, kind, 1, now_s));
    for (struct fs_snapshot s = {.id = id}; fs_snapshot_next(&st->fs, s.id, &s);)
        if (kv__is_history(st, &s) && lasts_a_day(st, schedule, s.kind))
            taken = min_u64(taken, (uint64_t)s.time / NS_PER_S + 1);
    return taken == NEVER ? NEVER : taken + kv__day_old_s(st->level);
}

uint64_t kv__last_day_ends(const struct kv__store *st, uint32_t newest, uint64_t now_s)
{
    const struct kv_schedule schedule = kv__named_summary(st).schedule;
    uint32_t newer[KV_SNAPSHOT_KINDS] = {0};
    bool has_older[KV_SNAPSHOT_KINDS] = {0};
    uint64_t retired = 0; /* when the schedule's counts will have removed them all */
    for (struct fs_snapshot s = {0}; fs_snapshot_next(&st->fs, s.id, &s);) {
        if (!kv__is_history(st, &s)) continue;
        has_older[s.kind] |= s.id <= newest;
        newer[s.kind] += s.id > newest;
    }
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++) {
        const uint32_t left = schedule.keep[kind] - (uint32_t)min_u64(schedule.keep[kind], newer[kind]);
        if (has_older[kind]) retired = max_u64(retired, time_of_next(&schedule, kind, left, now_s));
    }
    const uint64_t end = min_u64(retired, time_of_successor(st, &schedule, newest, now_s));
    return end == NEVER ? 0 : max_u64(end, now_s);
}
