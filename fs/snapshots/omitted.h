/* omitted.h (public) - volumes that scheduled snapshots omit. From LEVEL_0_12.
 *
 * A snapshot lists the volumes that it omits when it is taken, so a later change of the option affects no snapshot. Its
 * view shows those volumes as empty, and their rows are saved for the newest snapshot that does show them. For example,
 * the manual snapshot 1 precedes the scheduled snapshot 2, and then a page is overwritten twice. The first version is
 * saved under the id 1, and the second is freed. Deleting snapshot 1 frees the first, although snapshot 2 stays.
 *
 * A snapshot of one volume (of_volume.h) needs no list, because it omits all other rows.
 *
 * A row that is saved for a snapshot which omits it only wastes space, so an unknown volume counts as shown.
 *
 *   key                value
 *   [ | 1 | volume     empty; the volume has no scheduled snapshots
 *   [ | 2 | snapshot   for each omitted volume in ascending order, its u64 id and the u32 id of the newest earlier
 *                      snapshot that showed it, or 0
 *   [ | 3 | contents   u64 volume of a file whose extents are not found by its own number
 *   [ | 4 | volume     u32 snapshot; until it and all earlier ones are deleted, the volume's rows count as shown
 *   [ | 5 | snapshot   empty; it is a standby's, and omits only volumes whose files never arrive
 *
 * unsent.h has further parts. */
#ifndef QFS_FS_OMITTED_H
#define QFS_FS_OMITTED_H

#include "fs/fs.h"

/* ---- the option ---- */

bool fs_volume_is_unscheduled(const struct fs *fs, uint64_t volume);
/* Fails with ENODEV, or with EPERM for a volume that has no snapshots at all. */
int fs_volume_set_unscheduled(struct fs *fs, uint64_t volume, bool unscheduled);
/* Returns the first such volume above `after`, or 0. */
uint64_t fs_unscheduled_next(const struct fs *fs, uint64_t after);

/* ---- snapshots ---- */

/* Makes the snapshot that has just been created omit those volumes. */
void fs_snapshot_omit_unscheduled(struct fs *fs);
/* The same on a standby, for the volumes whose files it does not get. From LEVEL_0_15. */
void fs_snapshot_omit_absent(struct fs *fs);
/* Returns the first volume above `after` that the snapshot omits, or 0. The volume may have been deleted since. */
uint64_t fs_omitted_next(const struct omap *map, uint32_t snapshot, uint64_t after);
bool fs_snapshot_omits(const struct omap *map, uint32_t snapshot, uint64_t volume);
/* Returns whether the snapshot has all that a standby gets. */
bool fs_snapshot_is_whole(const struct omap *map, uint32_t id);

/* ---- within fs/ ---- */

struct inode;

/* While volumes have snapshots, fs__omitted_with() has two further results. All of the cluster's snapshots show both.
 */
#define IN_NO_VOLUME ((uint64_t)FS_ROOT_INO)
#define VOLUME_ROOT  (UINT64_C(1) << 63) /* added to a volume: the row describes its root directory */

/* Finds the newest snapshot of any kind whose id is at most `id`, and that shows the rows for which fs__omitted_with()
 * returns `volume`. It takes one step for each run of omitting snapshots. */
bool fs__snapshot_showing(const struct fs *fs, uint32_t id, uint64_t volume, struct fs_snapshot *out);
/* Returns the volume that a snapshot would have to omit in order to lack this current row, or 0 if all may
 * show it. */
uint64_t fs__omitted_with(const struct fs *fs, struct slice key);
/* Call this before a file's extents change. */
void fs__omitted_note_file(struct fs *fs, const struct inode *n);
/* Call this before the volume, or IN_NO_VOLUME, gets an inode number that a snapshot may show outside it. */
void fs__omitted_mix(struct fs *fs, uint64_t volume);
void fs__omitted_forget_file(struct fs *fs, const struct inode *n);
void fs__omitted_forget_volume(struct fs *fs, uint64_t volume);
void fs__omitted_forget_snapshot(struct fs *fs, uint32_t id);
/* Returns whether the key is that of a snapshot's list. */
bool fs__omitted_is_list(struct slice key);
/* Returns whether a row of the kind ROW_OMITTED is well-formed, and what it describes exists. */
bool fs__omitted_is_valid(const struct fs *fs, struct slice key, struct slice value);

#endif
