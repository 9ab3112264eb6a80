/* syncfs_kernel.c - a preloaded library that shows a mount a kernel that offers SYNCFS (protocol 7.47).
 *
 * It adds the flag to the kernel's offer. Once the mount has accepted that, each FSYNCDIR reaches it as a SYNCFS, which
 * has the same reply. The directory $SYNCFS_ACCEPTED records the acceptance. */
#define _GNU_SOURCE
#include <linux/fuse.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { HAS_SYNCFS_IN_FLAGS2 = 1U << (44 - 32), OPCODE_SYNCFS = 50 };

static int device = -1;
static bool is_answered, is_accepted;

ssize_t readv(int fd, const struct iovec *parts, int count)
{
    const ssize_t n = syscall(SYS_readv, fd, parts, count);
    struct fuse_in_header *header = parts[0].iov_base;
    if (n < (ssize_t)sizeof *header || parts[0].iov_len < sizeof *header || header->len != n) return n;
    if (header->opcode == FUSE_INIT && device < 0) {
        device = fd;
        ((struct fuse_init_in *)(header + 1))->flags2 |= HAS_SYNCFS_IN_FLAGS2;
    }
    if (header->opcode == FUSE_FSYNCDIR && is_accepted) header->opcode = OPCODE_SYNCFS;
    return n;
}

ssize_t write(int fd, const void *data, size_t size)
{
    if (fd == device && !is_answered) {
        struct fuse_init_out *reply = (struct fuse_init_out *)((const struct fuse_out_header *)data + 1);
        is_answered = true;
        is_accepted = reply->flags2 & HAS_SYNCFS_IN_FLAGS2;
        reply->flags2 &= ~HAS_SYNCFS_IN_FLAGS2;
        if (is_accepted) mkdir(getenv("SYNCFS_ACCEPTED"), S_IRWXU);
    }
    return syscall(SYS_write, fd, data, size);
}
