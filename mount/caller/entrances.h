/* entrances.h - finds the ways by which a process can reach a mount without its mount point. A container keeps its bind
 * mount, and a program its descriptors, after the mount point has been detached, moved or covered. */
#ifndef QFS_MOUNT_CALLER_ENTRANCES_H
#define QFS_MOUNT_CALLER_ENTRANCES_H

#include <sys/types.h>

/* Returns a descriptor or a negative errno. The path may lead to any filesystem. */
typedef int entrance_fn(const char *path, const void *arg);

/* Calls enter() for the thread's working directory, root, quorumfs mounts and descriptors, until it returns a
 * descriptor. Returns that, or a negative errno. It can block, so only a notifier thread may call it. */
int entrances__try(pid_t thread, entrance_fn *enter, const void *arg);

#endif
