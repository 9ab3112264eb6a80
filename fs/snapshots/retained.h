/* retained.h - the data that only snapshots refer to, as the pseudo files of FS_INO_RETAINED. */
#ifndef QFS_FS_RETAINED_H
#define QFS_FS_RETAINED_H

#include "fs/fs.h"

/* Continues fs_some_extents() after the last inode. */
bool fs__some_retained(const struct fs *fs, struct fs_extent_at *at, uint32_t max, fs_extent_fn *emit, void *ctx);

#endif
