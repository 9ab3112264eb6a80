/* syscalls.h - system calls for which glibc 2.34, the oldest that the portable archive supports, has no functions.
 * Each returns -1 and sets errno if it fails. */
#ifndef QFS_UTIL_SYSCALLS_H
#define QFS_UTIL_SYSCALLS_H

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

struct mount_attr;

static inline int sys_pidfd_open(pid_t pid) { return (int)syscall(SYS_pidfd_open, pid, 0); }

static inline int sys_open_tree(int dir, const char *path, unsigned flags)
{
    return (int)syscall(SYS_open_tree, dir, path, flags);
}

static inline int sys_mount_setattr(int tree, const struct mount_attr *attr, size_t size)
{
    return (int)syscall(SYS_mount_setattr, tree, "", AT_EMPTY_PATH, attr, size);
}

#endif
