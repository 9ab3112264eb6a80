/* stamp.h - records which command last changed the names and files in a volume. From LEVEL_0_8.
 *
 * A directory entry has the stamp `named`, of the command that created or moved it. An inode has the stamp `changed`: a
 * file's rises with its contents or its label (entry.h), and a directory's when it is created or loses a name. Stamps
 * exist only in the cluster that has set them, so lease images and deltas omit them. */
#ifndef QFS_FS_STAMP_H
#define QFS_FS_STAMP_H

#include "fs/inode.h"

/* What a row without a stamp counts as. */
#define STAMP_NONE 1U

/* Returns the stamp that a change gives to this inode or to one of its names. */
static inline uint64_t fs__stamp_for(const struct fs *fs, const struct inode *n)
{
    return n->volume && fs->stamp ? fs->stamp : STAMP_NONE;
}

/* The same for a name that is moved. A directory outside the volumes may have some below it. */
static inline uint64_t fs__stamp_for_move(const struct fs *fs, const struct inode *n)
{
    return fs__is_dir(n) && fs->stamp ? fs->stamp : fs__stamp_for(fs, n);
}

static inline void fs__stamp(const struct fs *fs, struct inode *n)
{
    if (n->volume && fs->stamp) n->changed = fs->stamp;
}

#endif
