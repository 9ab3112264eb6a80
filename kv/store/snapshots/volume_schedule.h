/* volume_schedule.h - the rows of the volumes' schedules. From LEVEL_0_13.
 *
 * After a run, a schedule is *idle* for as long as the time stays within the present slots of all its kinds. The two
 * ends of that period are indexed, so the leader finds what is due in two searches, also after a clock has gone back.
 *
 *   key                      value
 *   _ | 3 | volume           the schedule; for each scheduled kind, the u64 start of its last slot; u64 idle_from and
 *                            idle_until
 *   _ | 4 | time | volume    empty; the volume's idle_from
 *   _ | 5 | time | volume    empty; its idle_until
 *   _ | 6                    u32 sum of the volumes' claims (volume_snapshots.h); absent if that is 0
 *   _ | 7 | volume           for each snapshot of a former period (volume_snapshots.h), its u32 id and the u64 time
 *                            until which a standby keeps it; from LEVEL_0_15
 *   _ | 8 | volume           the volume's key at its newest snapshot; from LEVEL_0_15 */
#ifndef QFS_KV_STORE_VOLUME_SCHEDULE_H
#define QFS_KV_STORE_VOLUME_SCHEDULE_H

#include "kv/kv.h"

struct kv__volume_schedule {
    struct kv_schedule schedule;
    uint64_t slot[KV_SNAPSHOT_KINDS];
    uint64_t idle_from, idle_until; /* in seconds since 1970 */
};

/* The result is all zero for a volume without a schedule. */
struct kv__volume_schedule kv__volume_schedule_load(const struct omap *map, uint64_t volume);
/* A schedule that keeps nothing leaves no row. */
void kv__volume_schedule_save(struct omap *map, uint64_t volume, const struct kv__volume_schedule *row);
/* Returns the first volume above `after` that has a schedule, or 0. */
uint64_t kv__volume_schedule_next(const struct omap *map, uint64_t after);
/* Returns the volume whose schedule has been due for longest at this time, or 0. */
uint64_t kv__volume_schedule_due(const struct omap *map, uint64_t now_s);

/* An empty value stands for no row. The results borrow from the map. */
struct slice kv__volume_promises_load(const struct omap *map, uint64_t volume);
void kv__volume_promises_save(struct omap *map, uint64_t volume, struct slice promises);
struct slice kv__volume_last_key_load(const struct omap *map, uint64_t volume);
void kv__volume_last_key_save(struct omap *map, uint64_t volume, struct slice key);

uint32_t kv__volume_claims_load(const struct omap *map);
void kv__volume_claims_save(struct omap *map, uint32_t claims);

#endif
