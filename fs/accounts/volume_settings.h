/* volume_settings.h (public) - all limits, options and the schedule of a volume, which outlast it while a snapshot has
 * it.
 *
 * Snapshots do not record the settings, so a rollback leaves them alone. From LEVEL_0_13, the deletion of a volume
 * stores them as a saved row (fs/snapshots/history.h) for the key of its record. No view shows that row, and it is
 * swept with the last snapshot that could have the volume. */
#ifndef QFS_FS_VOLUME_SETTINGS_H
#define QFS_FS_VOLUME_SETTINGS_H

#include "fs/accounts/account.h"

#define FS_SCHEDULE_BYTES 20U

struct fs_volume_settings {
    struct fs_volume volume;  /* only the id, the limit and the options */
    struct fs_limits account; /* only FS_LIMITS_OF_VOLUMES */
    bool unscheduled;
    uint8_t schedule[FS_SCHEDULE_BYTES]; /* of its own snapshots, as the store encodes it; zeros for none */
};

/* Finds those of the volume that contains an inode, which may have the tag of a snapshot. Returns false if it is in no
 * volume, or in one that an earlier release has deleted. */
bool fs_volume_settings_of(const struct fs *fs, uint64_t ino, struct fs_volume_settings *out);

void fs_volume_settings_encode(const struct fs_volume_settings *settings, struct buf *out);
bool fs_volume_settings_decode(struct slice bytes, struct fs_volume_settings *out);

/* Call this before the rows of a volume are removed. */
void fs__volume_settings_save(struct fs *fs, uint64_t id);

#endif
