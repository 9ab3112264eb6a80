/* users.h - decides which processes may have a mapping of a file. FUSE reports neither mmap(2) nor fork(2), and a
 * read of /proc/PID/maps can wait for this mount, so the answer is inferred from who has opened the file.
 * inherited.h settles the doubtful cases. */
#ifndef QFS_MOUNT_KERNEL_USERS_H
#define QFS_MOUNT_KERNEL_USERS_H

#include "mount/caller/thread.h"

#define LOCKER_GENERATIONS 4U

/* The process that has opened a handle. The kernel keeps the handle for as long as any process maps it. */
struct file_opener {
    uint64_t handle;
    pid_t process;    /* 0 if it is unknown */
    uint64_t program; /* of thread__program() */
};

struct file_locker {
    pid_t thread;
    pid_t lineage[LOCKER_GENERATIONS]; /* its process, and then the ancestors that run the same program */
    uint64_t program, seen_at;
    bool is_nfs_server;
    bool inherits_nothing; /* A search has found no mapping that was unknown. */
};

struct file_opener users__opener(uint64_t handle, pid_t thread);
struct file_locker users__locker(pid_t thread, uint64_t now);
/* Whether the locker is the opener, or seems to have inherited its mappings. */
bool users__share_mappings(const struct file_opener *opener, const struct file_locker *locker);
/* Whether it may have inherited them through ancestors that its lineage does not show, or the opener is unknown. */
bool users__may_share_mappings(const struct file_opener *opener, const struct file_locker *locker);

#endif
