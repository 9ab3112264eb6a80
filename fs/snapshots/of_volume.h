/* of_volume.h (public) - snapshots of one volume. From LEVEL_0_13.
 *
 * Such a snapshot omits everything but its volume (omitted.h), and its view has the volume at its present path. It
 * shares the ids, the tags and the saved rows with the snapshots of the cluster. Its record is in a row of another
 * kind, so that code which searches the cluster's snapshots neither finds it nor has to step over it.
 *
 *   key                    value
 *   _ | 1 | id             as in the row `T | id`, followed by the u64 volume
 *   _ | 2 | volume | id    empty
 *   V | volume | name      u32 id */
#ifndef QFS_FS_OF_VOLUME_H
#define QFS_FS_OF_VOLUME_H

#include "fs/fs.h"

/* The second element of each key of the kind ROW_VOLUME_SNAPSHOT. */
enum fs_volume_snapshot_part {
    FS_PART_RECORD = 1,
    FS_PART_BY_VOLUME,
    FS_PART_OF_STORE /* This and the higher ones belong to kv/store/snapshots/volume_schedule.h. */
};

/* Each of these returns false if there is no such snapshot. */

/* Finds the volume's first snapshot whose id is above `after`. The volume 0 stands for all volumes. */
bool fs_volume_snapshot_next(const struct fs *fs, uint64_t volume, uint32_t after, struct fs_snapshot *out);
/* Finds its newest one whose id is at most `id`. The volume 0 stands for all volumes. */
bool fs_volume_snapshot_at_most(const struct fs *fs, uint64_t volume, uint32_t id, struct fs_snapshot *out);
/* Finds the newest snapshot that is either the cluster's or the volume's. The volume may be 0. */
bool fs_snapshot_newest_in(const struct fs *fs, uint64_t volume, struct fs_snapshot *out);
/* Returns the first volume above `after` that has snapshots, or 0. A standby can import the deletion of such a volume,
 * and then keeps them. */
uint64_t fs_next_volume_with_snapshots(const struct fs *fs, uint64_t after);

/* For the volume 0, the following functions search the cluster's snapshots. */

bool fs_volume_snapshot_named(const struct fs *fs, uint64_t volume, struct slice name, struct fs_snapshot *out);
bool fs_volume_snapshot_next_named(const struct fs *fs, uint64_t volume, struct slice after, struct fs_snapshot *out);
/* These two search what the directory .snapshots shows inside the volume. Its own snapshots hide those of the cluster
 * that have the same name. `after` has at most FS_NAME_MAX bytes. */
bool fs_snapshot_named_in(const struct fs *fs, uint64_t volume, struct slice name, struct fs_snapshot *out);
bool fs_snapshot_next_named_in(const struct fs *fs, uint64_t volume, struct slice after, struct fs_snapshot *out);

#endif
