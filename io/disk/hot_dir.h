/* hot_dir.h - the blocking operations of the cache directory (base/doors.h), which is hot/ in the data directory.
 *
 * The directory is made by the first write. Nothing stays open, so a deleted file frees its space at once. `data` is
 * the descriptor of the data directory. */
#ifndef QFS_IO_DISK_HOT_DIR_H
#define QFS_IO_DISK_HOT_DIR_H

#include "base/base.h"

int64_t io__hot_run(int data, const struct disk_io *io);
int io__hot_list(int data, void (*each)(void *arg, const char *name, uint64_t size), void *arg);

#endif
