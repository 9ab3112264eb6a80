/* abandoned.h (public) - counts the space that returns when some sessions end: that of the removed files which only
 * they keep.
 *
 * It counts stored bytes that no other file shares, and reservations. The count runs in steps and then follows the
 * changes, so its cost does not grow with the number of files. It is an estimate, and is not replicated. */
#ifndef QFS_FS_ABANDONED_H
#define QFS_FS_ABANDONED_H

#include "fs/fs.h"

struct fs_abandoned;

struct fs_abandoned_scope {
    struct slice sessions; /* their u64 ids, in ascending order */
    uint64_t kept_index;   /* Snapshots keep the data of the entries up to this one, so it is not counted. */
};

struct fs_abandoned *fs_abandoned_new(struct fs_abandoned_scope scope);
/* Accepts NULL. */
void fs_abandoned_free(struct fs_abandoned *count);
bool fs_abandoned_has_scope(const struct fs_abandoned *count, struct fs_abandoned_scope scope);
/* Call this for each file that fs.on_debt reports. */
void fs_abandoned_touch(struct fs_abandoned *count, uint64_t ino);
/* Examines a bounded number of files and extents. Returns true if the count is up to date. */
bool fs_abandoned_step(struct fs_abandoned *count, const struct fs *fs);
uint64_t fs_abandoned_bytes(const struct fs_abandoned *count);

#endif
