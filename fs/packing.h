/* packing.h - what the filesystem records about packed extents (fs/pack.h). From LEVEL_0_9.
 *
 *   key        value
 *   } | 0      1 if compression is on, and the plain and the stored bytes of the packed extents of all files
 *   } | ino    the excess of that file
 *
 * An extent keeps every block that it touches, so a short one can have more stored bytes than plain ones. Accounts are
 * charged for this excess. It is not part of the inode, which mounts of earlier releases decode. A row of zeros is left
 * out. */
#ifndef QFS_FS_PACKING_H
#define QFS_FS_PACKING_H

#include "fs/key.h"

/* Sums over packed extents, or a change of such sums. */
struct fs_packed_sums {
    int64_t plain, stored, excess;
};

/* The caller charges the accounts for the excess. */
void fs__packing_add(struct omap *map, uint64_t ino, struct fs_packed_sums change);
uint64_t fs__excess(const struct omap *map, uint64_t ino);
/* Returns the sums over all files. It visits every row of this kind. */
struct fs_packed_sums fs__packing_sums(const struct omap *map);

#endif
