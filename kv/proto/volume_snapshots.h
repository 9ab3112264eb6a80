/* volume_snapshots.h (public) - the protocol of the snapshots of one volume. See fs/snapshots/of_volume.h.
 *
 * VSNAP_TAKE follows a VSNAP_PREPARE, and waits only for the exclusive leases in that volume. Once a client has the id,
 * it reads and holds the snapshot like any other (named.h). A scan, listing or comparison that starts above the volume
 * fails with -EXDEV. SNAPSHOT_LIST never has these snapshots. VOLUME_DELETE fails with -ETOOMANYREFS while there is
 * one. */
#ifndef QFS_KV_PROTO_VOLUME_SNAPSHOTS_H
#define QFS_KV_PROTO_VOLUME_SNAPSHOTS_H

#include "kv/kv.h"

/* A schedule counts with all the snapshots that it keeps, so no other snapshot can stop it. VSNAP_TAKE and
 * VSNAP_SCHEDULE fail with -EMLINK at the first limit, and with -ENFILE at the second. */
#define KV_SNAPSHOTS_PER_VOLUME 256u
#define KV_SNAPSHOTS_OF_VOLUMES 10000u

/* Added to the number of a list of snapshots (FS_TAG_LIST), this restricts it to the volume's own. The list is then
 * absent unless the directory is the root of a volume that has some. A mount shows it below its root, where the
 * cluster's snapshots would give directories a second path. */
#define KV_LIST_OWN (UINT64_C(1) << 61)

/* A standby keeps the snapshots of a volume that its source has deleted. Their key is this, the volume's id, and then a
 * slash and the former key if that is known. VSNAP_LIST, VSNAP_FIND and the scans of those snapshots accept it. */
#define KV_DELETED_VOLUME ".deleted-volume-"

/* A reply to VSNAP_VOLUMES is a list of these. A reply to VSNAP_LIST is one of them, followed by all of the volume's
 * snapshots as for kv_snapshot_next(), oldest first. */
struct kv_volume_history {
    uint64_t volume;  /* 0: the key of a VSNAP_LIST is in no volume */
    struct slice key; /* of fs_volume_label(), or of a deleted volume */
    uint32_t count;
    int64_t newest_at; /* the time of its newest snapshot, or 0 */
    struct kv_schedule schedule;
};

void kv_volume_history_encode(const struct kv_volume_history *history, struct buf *out);
/* Returns false at the end of the input, or with in->bad set if it is malformed. */
bool kv_volume_history_next(struct reader *in, struct kv_volume_history *out);

/* Returns how many snapshots the schedule keeps. */
uint32_t kv_schedule_total(const struct kv_schedule *schedule);

/* A snapshot of a volume and one of the cluster can have the same name. That name means the volume's if the two are
 * *twins*, which the schedules have taken together, or if the cluster's omits the volume. Otherwise they are *rivals*,
 * and the name is refused. VSNAP_FIND then fails with -ENOTUNIQ. */
#define KV_TWINS_APART_S 60u
bool kv_snapshots_are_twins(const struct fs_snapshot *a, const struct fs_snapshot *b);

#endif
