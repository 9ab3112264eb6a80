/* last_day.h (public) - chooses the snapshot that keeps a day of history, which a full disk does not displace.
 *
 * It is the newest scheduled snapshot that is a day old, or the one that retains the most data if none is that old. A
 * program that overwrites all files therefore fails before their last good versions are gone. The empty snapshots with
 * which a cluster begins never count as old. */
#ifndef QFS_KV_PROTO_LAST_DAY_H
#define QFS_KV_PROTO_LAST_DAY_H

#include "kv/kv.h"

/* The oldest of 24 hourly snapshots has at least this age. */
#define KV_DAY_OLD_S (UINT64_C(23) * 3600)

/* The caller sets the first field and zeroes the rest. */
struct kv_last_day {
    int64_t wall;
    struct fs_snapshot old, fullest; /* The id 0 stands for none. */
    uint64_t most_retained;
};

static inline bool kv_has_age(const struct fs_snapshot *s, int64_t wall, uint64_t seconds)
{
    return wall > s->time && (uint64_t)wall - (uint64_t)s->time >= seconds * NS_PER_S;
}

/* Takes the scheduled snapshots in the order of their ids. Only the leader knows the bytes that each one retains. Other
 * callers pass 0, and then get the largest one as an estimate. The times decide which one is the newest, so a snapshot
 * from a clock that was behind does not pass for yesterday's. */
static inline void kv_last_day_consider(struct kv_last_day *day, const struct fs_snapshot *s, uint64_t retained)
{
    const bool is_larger = retained == day->most_retained && s->bytes > day->fullest.bytes;
    if (!day->fullest.id || retained > day->most_retained || is_larger) {
        day->fullest = *s;
        day->most_retained = retained;
    }
    if (day->fullest.bytes && kv_has_age(s, day->wall, KV_DAY_OLD_S) && (!day->old.id || s->time >= day->old.time))
        day->old = *s;
}

/* Returns 0 if there is no snapshot. */
static inline uint32_t kv_last_day_id(const struct kv_last_day *day)
{
    return day->old.id ? day->old.id : day->fullest.id;
}

#endif
