/* last_day.h - the day of history (kv/proto/last_day.h) in the replicated store. From LEVEL_0_14.
 *
 * The choice follows from the snapshots and the time alone, so it has no row, and neither a restart nor a new leader
 * changes it. At LEVEL_0_14 it is the newest snapshot that is 24 hours old, or else the oldest one. */
#ifndef QFS_KV_STORE_LAST_DAY_H
#define QFS_KV_STORE_LAST_DAY_H

#include "kv/proto/last_day.h"

struct kv__store;

static inline uint64_t kv__day_old_s(enum format_level level) { return level >= LEVEL_0_15 ? KV_DAY_OLD_S : 24 * 3600; }

/* named.c */
/* Returns whether the snapshot is a scheduled one that is not kept only for a standby. */
bool kv__is_history(const struct kv__store *st, const struct fs_snapshot *s);
/* Returns the id of that snapshot at this wall time, or 0 if there is none or the cluster has another rule. `survey` is
 * complete, or is NULL for an estimate. */
uint32_t kv__last_day_snapshot(const struct kv__store *st, int64_t wall, const struct fs_yield *survey);
/* The same for a log entry. It returns 0 where the choice needs a survey, which is not replicated. */
uint32_t kv__last_day_guarded(const struct kv__store *st, int64_t wall);

/* last_day.c */
/* Returns the time by which that rule keeps no snapshot up to the id `newest`, or 0 if the schedule never gets there.
 * Both times are in seconds since 1970. */
uint64_t kv__last_day_ends(const struct kv__store *st, uint32_t newest, uint64_t now_s);

#endif
