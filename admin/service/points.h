/* points.h - the mount points of a service on this machine.
 *
 * A single mount point shows the whole volume. With several, the volume is mounted at a private place, and each of them
 * shows a directory of it. */
#ifndef QFS_ADMIN_SERVICE_POINTS_H
#define QFS_ADMIN_SERVICE_POINTS_H

#include <limits.h>

#include "admin/service/units.h"

/* `service add` keeps this file in a volume until it has copied all data there. */
#define SERVICE_FILLING_MARK ".quorumfs-filling"
/* A volume for several mount points has this directory. `service add` prepares their directories in it, and the next
 * start moves them to the top of the volume. */
#define SERVICE_STAGING ".quorumfs-mountpoints"
/* systemd keeps the state of units with DynamicUser= here, and demands the mode 0700. */
#define POINT_PRIVATE "/var/lib/private"

/* Resolves all of an absolute path but its last name, which could wait for the cluster. The parents need not exist. */
bool point_resolve(const char *path, char out[PATH_MAX]);
/* Resolves each, or returns an empty list. */
struct unit_list points_resolve(const struct unit_list *paths);
/* Returns the name of its directory in the volume, such as "var-lib-mysql". The caller frees it. */
char *point_directory(const char *path);
/* Creates it if it is missing, and returns an exit code. */
int point_create(const char *point);
/* Mounts a filesystem there in which nothing can be created, and returns an exit code. Unless it `creates` a missing
 * directory, it leaves that unprotected. */
int point_cover(const char *point, bool creates);
/* Returns whether it has detached a quorumfs mount, whose process then ends by itself. */
bool point_abort_mount(const char *point);

#endif
