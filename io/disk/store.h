/* store.h (public) - further disks of a node, behind struct store_door (base/doors.h). */
#ifndef QFS_IO_STORE_H
#define QFS_IO_STORE_H

#include "io/io.h"

/* Starts the store's own threads. Only they touch the directory, so this neither fails nor waits for the disk. `data`
 * is from io_disk_open(). */
struct store_door *io_store_open(struct io_loop *l, const char *dir, struct disk *data);
/* As io_disk_close(), but returns false if the disk hangs. Its threads then still use their buffers, so the process
 * must exit without freeing anything. */
bool io_store_close(struct store_door *door);

/* Returns the cache directory (base/doors.h) of a disk from io_disk_open(). Close it first, with io_disk_close(). */
struct disk *io_hot_open(struct io_loop *l, struct disk *data);

/* These block, and take absolute paths that need not exist. */
bool io_store_has_consent(const char *dir); /* see STORE_CONSENT */
/* Deletes what it can of the SSD cache in a data directory that is given up, because only a running node frees it. */
void io_hot_discard(const char *data_dir);
/* Returns disk_probe.doubt for a store of the node with this data directory. */
const char *io_store_doubt(const char *dir, const char *data);

/* As io_disk_open(), for a directory that may be read-only, full or damaged. Only reads are ever carried out. */
int io_disk_inspect(struct io_loop *l, const char *dir, struct disk **out, struct buf *why);

/* The part of a filesystem that belongs to other programs. It is the sum of the first two fields.
 *
 * Those programs may fill the filesystem up to that part, and free nothing until it is invaded. So that they cannot
 * stop a small cluster, a directory's files may always take a twentieth of the filesystem, up to 4 GiB, and `margin`
 * more. */
struct io_spared {
    uint64_t bytes, permille;
    uint64_t margin; /* what a log needs beside its data */
    uint64_t share;  /* for struct disk_usage */
};
/* Makes a disk from io_disk_open() report a size and a free space without that part, as do its stores on the same
 * filesystem. Call it before the disk is used. Returns false if no space would remain. */
bool io_disk_spare(struct disk *disk, struct io_spared spared);

/* Whether the filesystem of a disk from io_disk_open() may write changed blocks to a new place. */
bool io_disk_copies_on_write(struct disk *disk);

#endif
