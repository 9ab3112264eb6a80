/* unsent.h (public) - volumes whose files standbys do not get. From LEVEL_0_15.
 *
 * A delta names no file of such a volume, and each site keeps what it has written there itself. Each snapshot of the
 * cluster lists the volumes that had the option, and the views of a delta show them as empty. Setting the option
 * therefore removes the files from a standby's next copy, and clearing it sends them.
 *
 * A former source still has files in those volumes while it is a standby. They are its *own* volumes, which no import
 * and no rewind changes. In the other volumes with the option, the files are *absent*.
 *
 *   key                value
 *   [ | 6 | volume     empty; finds the volumes that have the option
 *   [ | 7 | snapshot   the u64 bytes of the files in those volumes, and their u64 ids in ascending order. For
 *                      FS_DELTA_LIVE, the row has the own volumes. */
#ifndef QFS_FS_UNSENT_H
#define QFS_FS_UNSENT_H

#include "fs/fs.h"

/* Returns the bytes of the snapshot's files that its deltas leave out. */
uint64_t fs_unsent_bytes(const struct omap *map, uint32_t snapshot);
/* Returns the first volume above `after` that has the option, or 0. */
uint64_t fs_unsent_next(const struct fs *fs, uint64_t after);
/* Only a standby may ask this. */
bool fs_unsent_is_absent(const struct fs *fs, const struct fs_volume *volume);
/* Call these when the cluster becomes a standby, and when it is promoted. */
void fs_unsent_keep_own(struct fs *fs);
void fs_unsent_release_own(struct fs *fs);

/* ---- within fs/ ---- */

/* Returns the ids that a snapshot lists. They borrow from the map. */
struct slice fs__unsent_list(const struct omap *map, uint32_t snapshot);
bool fs__unsent_has(struct slice list, uint64_t volume);
bool fs__unsent_is_own(const struct fs *fs, uint64_t volume);
void fs__unsent_add_own(struct fs *fs, uint64_t volume);
/* Call this after the option of a volume may have changed, or the volume has been removed. */
void fs__unsent_note(struct fs *fs, uint64_t volume);
/* Makes the snapshot that has just been created list the volumes that have the option. */
void fs__unsent_record(struct fs *fs, uint32_t snapshot);
void fs__unsent_forget_snapshot(struct fs *fs, uint32_t snapshot);
/* Takes the part and the id of a row of the kind ROW_OMITTED. */
bool fs__unsent_is_valid(const struct fs *fs, uint64_t part, uint64_t id, struct slice value);

#endif
