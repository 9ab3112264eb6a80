/* last_known.h - chooses the file in which a mount with -o quickstat stores its last known replies. */
#ifndef QFS_DAEMON_LAST_KNOWN_H
#define QFS_DAEMON_LAST_KNOWN_H

#include <limits.h>

#include "admin/client/cluster.h"
#include "mount/mount.h"

/* Returns false if there is no suitable directory. */
bool last_known_file(const struct cluster *cluster, const struct mount_options *o, char path[PATH_MAX]);

#endif
