/* cluster_spec.h - expands the short ways to name a cluster: a mount point, and hosts without a port. */
#ifndef QFS_CLUSTER_SPEC_H
#define QFS_CLUSTER_SPEC_H

#include "admin/client/host/mount_table.h"

#define CLUSTER_DEFAULT_PORT "7100"

/* Returns true if `path` is a quorumfs mount point. It does not call into the mount. */
bool cluster_spec_is_mount(const char *path, struct mount_entry *out);
/* Writes the full form and returns `out`, or returns `spec` if it is no short form. A ":/PATH" is kept. */
const char *cluster_spec_expand(const char *spec, char out[PATH_MAX]);

#endif
