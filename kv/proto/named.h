/* named.h - the protocol of named snapshots. Included by kv.h; see docs/SNAPSHOTS.md.
 *
 * SNAPSHOT_CREATE follows a SNAPSHOT_PREPARE and waits like SNAPSHOT_OPEN (snapshot.h). The filesystem queries read a
 * snapshot through tagged inode numbers (fs/snapshots/snapshot.h), and fail with -ESTALE once it is deleted. */
#ifndef QFS_KV_NAMED_H
#define QFS_KV_NAMED_H

#include "fs/fs.h"

/* SNAPSHOT_SCAN and SNAPSHOT_READ take this bit plus a snapshot's id in place of a session. */
#define KV_SNAPSHOT_NAMED (UINT64_C(1) << 63)
/* This further bit makes a scan follow renamed directories if the snapshot lacks its path. */
#define KV_SCAN_FOLLOW   (UINT64_C(1) << 61)
#define KV_SNAPSHOT_PAGE 512u /* snapshots in one reply to SNAPSHOT_LIST */

enum kv_snapshot_kind {
    KV_SNAPSHOT_MANUAL,
    KV_SNAPSHOT_HOURLY,
    KV_SNAPSHOT_DAILY,
    KV_SNAPSHOT_WEEKLY,
    KV_SNAPSHOT_EVERY,
    KV_SNAPSHOT_KINDS,
    KV_SNAPSHOT_COPY = KV_SNAPSHOT_KINDS, /* published by a standby; no schedule counts it */
    KV_SNAPSHOT_HIDDEN,                   /* only a transfer needs it, and no list shows it */
};
/* A hidden snapshot has this name, followed by its id. */
#define KV_HIDDEN_PREFIX ".standby-"
/* The limit applies to each kind, so that manual snapshots cannot crowd out scheduled ones. */
#define KV_SNAPSHOTS_PER_KIND (FS_SNAPSHOTS_MAX / KV_SNAPSHOT_KINDS)

/* Returns "manual", "hourly" and so on. The name of a scheduled snapshot starts with this word and a dash. */
const char *kv_snapshot_kind_name(unsigned kind);
/* Returns NULL if a manual snapshot may have this name, and otherwise the rule that it breaks. */
const char *kv_snapshot_name_problem(struct slice name);

struct kv_schedule {
    uint32_t every_s;                 /* the period of KV_SNAPSHOT_EVERY */
    uint32_t keep[KV_SNAPSHOT_KINDS]; /* 0: this kind is not scheduled */
};

/* What a full disk does to scheduled snapshots. KEEP_DAY is the default from LEVEL_0_14. */
enum kv_when_full { KV_WHEN_FULL_DELETE, KV_WHEN_FULL_KEEP, KV_WHEN_FULL_KEEP_DAY };

/* A reply to SNAPSHOT_LIST is one summary, followed by snapshots in the order of their creation. */
struct kv_snapshot_summary {
    struct fs_snapshot_totals totals;
    struct kv_schedule schedule;
    uint64_t expired;   /* scheduled snapshots that were deleted early because the disks were full */
    int64_t expired_at; /* the time of the last of them */
};

/* The decoders return false at the end of the input, or with in->bad set if it is malformed. */
void kv_schedule_encode(const struct kv_schedule *schedule, struct buf *out);
bool kv_schedule_decode(struct reader *in, struct kv_schedule *out);
void kv_snapshot_summary_encode(const struct kv_snapshot_summary *summary, struct buf *out);
bool kv_snapshot_summary_decode(struct reader *in, struct kv_snapshot_summary *out);
void kv_snapshot_encode(const struct fs_snapshot *snapshot, struct buf *out);
bool kv_snapshot_next(struct reader *in, struct fs_snapshot *out);

struct kv_op;
/* While a session holds a snapshot, neither the schedule nor a full disk deletes it. Holding fails with -ESTALE if the
 * snapshot has been deleted. An inode number with the snapshot's tag may stand for the id. */
enum { KV_HOLD_END = 1 };
struct kv_op kv_op_snapshot_hold(uint64_t id);
struct kv_op kv_op_snapshot_unhold(uint64_t id);
/* The schedule runs at this time, in seconds since 1970. */
struct kv_op kv_op_snapshot_due(uint64_t now_s);
/* Deletes a scheduled snapshot because the disks are full. */
struct kv_op kv_op_snapshot_expire(uint32_t id);

/* Returns whether the operation is a filesystem query about an inode of a snapshot. */
bool kv_reads_snapshot(const struct kv_op *op);
/* Returns -EROFS or -EXDEV if the operation would change a snapshot, and otherwise 0. */
int kv_changes_snapshot(const struct kv_op *op);

#endif
