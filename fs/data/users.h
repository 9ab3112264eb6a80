/* users.h - finds the files and named snapshots that use certain data of the log. Included by fs.h.
 *
 * A search visits every extent, so it runs in steps. Its position is a string of bytes that any replica can continue
 * from. It reports the files first, by inode number, and then the snapshots. */
#ifndef QFS_FS_USERS_H
#define QFS_FS_USERS_H

#include "fs/snapshots/snapshot.h"

struct fs_loc;

struct fs_search {
    void *ctx;
    /* Returns how many of these bytes the search is about. */
    uint32_t (*matches)(void *ctx, struct fs_loc loc, uint32_t len);
    /* The next step may report more bytes of the same file. */
    void (*file)(void *ctx, uint64_t ino, uint64_t bytes);
    /* Later steps may report the same snapshot again. */
    void (*snapshot)(void *ctx, const struct fs_snapshot *snapshot);
};

/* Examines about `max` rows from `position` on, which is empty at first, and advances it. Returns 1 at the end, 0 if
 * another step is needed, or -EINVAL for a position that no step has returned. */
int fs_users_step(const struct fs *fs, const struct fs_search *search, struct buf *position, uint32_t max);

#endif
