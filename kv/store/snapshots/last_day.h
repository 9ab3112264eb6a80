/* last_day.h - the snapshot that keeps a day of history, which a full disk does not displace. From LEVEL_0_14.
 *
 * It is the newest scheduled snapshot that is at least a day old, or the oldest one if none is that old. A program that
 * overwrites all files therefore fails before their last good versions are gone. The choice follows from the snapshots
 * and the time alone, so it has no row, and neither a restart nor a new leader changes it. */
#ifndef QFS_KV_STORE_LAST_DAY_H
#define QFS_KV_STORE_LAST_DAY_H

#include "kv/kv.h"

struct kv__store;

#define KV__DAY_S (UINT64_C(24) * 3600)

/* named.c */
/* Returns whether the snapshot is a scheduled one that is not kept only for a standby. */
bool kv__is_history(const struct kv__store *st, const struct fs_snapshot *s);
/* Returns the id of that snapshot at this wall time, or 0 if there is none or the cluster has another rule. */
uint32_t kv__last_day_snapshot(const struct kv__store *st, int64_t wall);

/* last_day.c */
/* Returns the time by which that rule keeps no snapshot up to the id `newest`, or 0 if the schedule never gets there.
 * Both times are in seconds since 1970. */
uint64_t kv__last_day_ends(const struct kv__store *st, uint32_t newest, uint64_t now_s);

#endif
