/* packing.h - what the filesystem records about packed extents (fs/data/pack.h). From LEVEL_0_9.
 *
 *   key        value
 *   } | 0      1 if compression is on, and the plain and the stored bytes of the packed extents of all files
 *   } | ino    the same two sums for that file
 *
 * An extent keeps every block that it touches, so short ones can have more stored bytes than plain ones. Accounts are
 * charged for this excess, taken over the whole file. A block counts once for nearby extents: see fs__repeated_bytes().
 * The sums are not part of the inode, which mounts of earlier releases decode. A row of zeros is left out. */
#ifndef QFS_FS_PACKING_H
#define QFS_FS_PACKING_H

#include "fs/key.h"

/* Sums over packed extents, or a change of such sums. */
struct fs_packed_sums {
    int64_t plain, stored;
};

/* The caller charges the accounts for the excess. */
void fs__packing_add(struct omap *map, uint64_t ino, struct fs_packed_sums change);
/* Inode 0 stands for all files. */
struct fs_packed_sums fs__packing_of(const struct omap *map, uint64_t ino);
uint64_t fs__excess(const struct omap *map, uint64_t ino);
/* Adds up the rows of all files. */
struct fs_packed_sums fs__packing_sums(const struct omap *map);

#endif
