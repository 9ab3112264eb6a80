/* points.h - the mount points of a service on this machine. */
#ifndef QFS_ADMIN_SERVICE_POINTS_H
#define QFS_ADMIN_SERVICE_POINTS_H

#include <limits.h>
#include <stdbool.h>

/* `service add` keeps this file in a volume until it has copied all data there. */
#define SERVICE_FILLING_MARK ".quorumfs-filling"

/* Resolves all of an absolute path but its last name, which could wait for the cluster. The parents need not exist. */
bool point_resolve(const char *path, char out[PATH_MAX]);
/* Mounts a filesystem there in which nothing can be created, and returns an exit code. Unless it `creates` a missing
 * directory, it leaves that unprotected. */
int point_cover(const char *point, bool creates);
/* Returns whether it has detached a quorumfs mount, whose process then ends by itself. */
bool point_abort_mount(const char *point);

#endif
