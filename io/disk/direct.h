/* direct.h - large reads that bypass the page cache. Private to io/.
 *
 * Filling the page cache takes longer than reading from a fast disk, and most large files are read once. The first
 * read of an uncached range is therefore direct. The next one fills the cache, so data that is in use stays in memory.
 */
#ifndef QFS_IO_DIRECT_H
#define QFS_IO_DIRECT_H

#include "base/base.h"

enum { IO_DIRECT_BYTES_MIN = 512 * KIB, IO_DIRECT_WORDS = 4 };

/* The ranges of one file whose next read fills the cache. It starts as a zeroed struct. */
struct io__direct_history {
    _Atomic uint64_t ranges[IO_DIRECT_WORDS];
};

/* Returns whether most of the range is in the page cache, without starting to read it. It maps the file, and the
 * whole process waits while mmap(2) does. The descriptor must therefore have O_NOATIME, and belong to no data disk,
 * whose filesystem may have other reasons to wait. */
bool io__is_cached(int fd, uint64_t off, uint32_t n);
/* Records a read of an uncached range, and returns whether it should be direct. */
bool io__direct_choose(struct io__direct_history *history, const struct disk_io *io);
/* Records that the kernel has begun to read this range into its cache. */
void io__direct_exclude(struct io__direct_history *history, uint64_t off);
/* Reads from a descriptor with O_DIRECT, and passes the bytes to the operation's work. After false, the caller reads
 * them in the ordinary way, which also finds the cause. */
bool io__direct_read(int fd, const struct disk_io *io);
/* Frees the buffer of the calling thread. */
void io__direct_release(void);

#endif
