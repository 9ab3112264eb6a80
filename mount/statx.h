/* statx.h - the reply to FUSE_STATX (Linux 6.6), which Debian 12's libfuse and kernel headers lack. */
#ifndef QFS_MOUNT_STATX_H
#define QFS_MOUNT_STATX_H

#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/base.h"

/* The protocol's struct fuse_statx has the layout of the struct statx of the system call. */
struct statx_reply {
    uint64_t valid_sec;
    uint32_t valid_nsec, flags;
    uint64_t spare[2];
    struct statx stat;
};

_Static_assert(sizeof(struct statx_reply) == 288, "the size of struct fuse_statx_out");

static inline struct statx_timestamp statx_time_of(struct timespec t)
{
    return (struct statx_timestamp){.tv_sec = t.tv_sec, .tv_nsec = (uint32_t)t.tv_nsec};
}

/* `timeout` is the number of seconds for which the kernel may reuse the reply. */
static inline struct statx_reply statx_reply_of(const struct stat *st, struct timespec birth, double timeout)
{
    uint64_t valid = (uint64_t)(timeout * (double)NS_PER_S);
    return (struct statx_reply){.valid_sec = valid / NS_PER_S,
                                .valid_nsec = (uint32_t)(valid % NS_PER_S),
                                .stat = {.stx_mask = STATX_BASIC_STATS | STATX_BTIME,
                                         .stx_blksize = (uint32_t)st->st_blksize,
                                         .stx_nlink = (uint32_t)st->st_nlink,
                                         .stx_uid = st->st_uid,
                                         .stx_gid = st->st_gid,
                                         .stx_mode = (uint16_t)st->st_mode,
                                         .stx_ino = st->st_ino,
                                         .stx_size = (uint64_t)st->st_size,
                                         .stx_blocks = (uint64_t)st->st_blocks,
                                         .stx_atime = statx_time_of(st->st_atim),
                                         .stx_btime = statx_time_of(birth),
                                         .stx_ctime = statx_time_of(st->st_ctim),
                                         .stx_mtime = statx_time_of(st->st_mtim),
                                         .stx_rdev_major = major(st->st_rdev),
                                         .stx_rdev_minor = minor(st->st_rdev)}};
}

#endif
