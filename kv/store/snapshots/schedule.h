/* schedule.h - the slots and names that the schedules of the cluster and of its volumes share. Times are in seconds
 * since 1970. */
#ifndef QFS_KV_STORE_SCHEDULE_H
#define QFS_KV_STORE_SCHEDULE_H

#include "kv/kv.h"

#define KV__TIME_MAX_S ((uint64_t)INT64_MAX / NS_PER_S)

enum { KV__NAME_BYTES = 80 };

/* These return the length and the bounds of the slot that contains `now_s`. The kind must be scheduled. */
uint64_t kv__period_of(const struct kv_schedule *schedule, unsigned kind);
uint64_t kv__slot_start(const struct kv_schedule *schedule, unsigned kind, uint64_t now_s);
uint64_t kv__slot_end(const struct kv_schedule *schedule, unsigned kind, uint64_t now_s);

/* Formats a name such as "daily-20260131-000000", in UTC. */
struct slice kv__snapshot_name(const char *word, uint64_t time_s, char name[KV__NAME_BYTES]);
/* The same, with a serial number if the volume has a snapshot of that name. The volume 0 stands for the cluster. */
struct slice kv__unused_snapshot_name(const struct fs *fs, uint64_t volume, const char *word, uint64_t time_s,
                                      char name[KV__NAME_BYTES]);

/* Like fs_snapshot_delete(), but it also forgets the gaps that views have found. */
int kv__snapshot_discard(struct fs *fs, uint32_t id);

#endif
