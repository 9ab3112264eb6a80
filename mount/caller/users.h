/* users.h - searches /proc for the uses of a directory entry that FUSE does not report: working directories, O_PATH
 * descriptors and mounts. */
#ifndef QFS_MOUNT_CALLER_USERS_H
#define QFS_MOUNT_CALLER_USERS_H

#include <limits.h>
#include <sys/types.h>

#include "fs/fs.h"

#define USERS_THREADS_MAX 64U

struct users_query {
    dev_t device;
    uint64_t ino; /* as stat(2) shows it */
    bool directory;
    char name[FS_NAME_MAX + 1];
    char path[PATH_MAX]; /* the known end of its path from the root of the mount; it starts with a slash */
    bool path_is_whole;
    pid_t threads[USERS_THREADS_MAX]; /* Only their descriptors are examined. Unused elements are 0. */
};

/* Returns true if the entry may be in use. It can block, so only a notifier thread may call it. */
bool users__exist(const struct users_query *query);

#endif
