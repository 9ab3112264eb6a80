/* speed.h - finds out whether the disk of a store is much slower than that of the data directory.
 *
 * It is if a flush takes it three times as long. Some SSDs flush slowly, and some filesystems skip the flush of a
 * nameless file, so it also is if only the store's disk rotates, according to the kernel or to the time that its reads
 * take. */
#ifndef QFS_IO_DISK_SPEED_H
#define QFS_IO_DISK_SPEED_H

#include <stdatomic.h>

#include "base/base.h"

enum io__rotation { IO_ROTATION_UNKNOWN, IO_ROTATES, IO_SOLID };

struct io__disk_traits {
    uint64_t flush_ns; /* 0: unknown */
    enum io__rotation rotation;
};

struct io__speed {
    struct io__disk_traits store, data;
    atomic_uint seeks; /* a score, which any thread may change */
};

/* Blocks, and writes to a nameless file in each directory. */
void io__speed_measure(struct io__speed *speed, int store_dir, int data_dir);
void io__speed_note_read(struct io__speed *speed, uint32_t bytes, uint64_t took_ns);
bool io__speed_is_slower(const struct io__speed *speed);

#endif
