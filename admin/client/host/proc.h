/* proc.h - reads facts about other processes from /proc. */
#ifndef QFS_CLUSTER_PROC_H
#define QFS_CLUSTER_PROC_H

#include <sys/types.h>

#include "base/base.h"
#include "mount/proc_status.h"

/* Returns the NULL-terminated command line, or NULL if the process cannot be inspected. */
char **proc_arguments(pid_t pid, int *count);
void proc_arguments_free(char **arguments);
/* Returns a process other than `server` that has a file of this device open or mapped, or works in one of its
 * directories, or 0. It finds only those that the caller may inspect, and calls into no FUSE filesystem. */
pid_t proc_find_user(dev_t device, pid_t server);
/* Likewise returns a process that was given the mount at `point`, or a part of it, in another mount namespace. */
pid_t proc_find_container(const char *point, dev_t device);
/* Sends SIGTERM to the children of a process. */
void proc_terminate_children(pid_t pid);

#endif
