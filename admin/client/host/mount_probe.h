/* mount_probe.h - finds out whether a mount has lost its process, without waiting for a cluster or a frozen mount. */
#ifndef QFS_CLUSTER_MOUNT_PROBE_H
#define QFS_CLUSTER_MOUNT_PROBE_H

#include "admin/client/host/mount_table.h"

/* Returns true if the kernel refuses calls on the mount. `dir` is the directory of its cluster, or "". A mount that has
 * a running process on record is not touched, and any other one gets at most `wait_ms`. */
bool mount_probe_is_dead(const struct mount_entry *mount, const char *dir, unsigned wait_ms);

#endif
