/* cow.h - keeps a data directory writable on a full copy-on-write filesystem.
 *
 * Such a filesystem needs new blocks for every write, so preallocation reserves nothing. On btrfs, files can opt out of
 * copy-on-write. For ZFS and for older files, the directory holds reserve files, which are deleted one by one when
 * writes fail. On other filesystems these functions do nothing. They block, and any thread may call them. */
#ifndef QFS_IO_COW_H
#define QFS_IO_COW_H

#include <stdatomic.h>

#include "base/base.h"

struct io__cow {
    int dir;
    bool active;         /* the filesystem is copy-on-write */
    uint32_t part_bytes; /* the size of one reserve file */
    atomic_uint present; /* one bit for each complete reserve file */
};

/* Examines the directory without changing it. The descriptor is borrowed. */
void io__cow_init(struct io__cow *cow, int dir);
/* Asks the filesystem to overwrite this file in place. The file must be empty. */
void io__cow_disable(const struct io__cow *cow, int fd);
/* Returns true if this file is copied on write, and io__cow_disable() could change that once it is empty. */
bool io__cow_is_avoidable(const struct io__cow *cow, int fd);
/* Deletes one reserve file. Returns false if none is left. */
bool io__cow_release(struct io__cow *cow);
/* Recreates the reserve if there is ample space. Only one thread at a time may call it. */
void io__cow_refill(struct io__cow *cow);
/* Returns the part of the free space that does not belong to the reserve. */
uint64_t io__cow_available(const struct io__cow *cow, uint64_t free_bytes);

#endif
