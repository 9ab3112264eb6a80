/* volume_status.h - reads the volumes from a node's status. */
#ifndef QFS_MONITOR_VOLUME_STATUS_H
#define QFS_MONITOR_VOLUME_STATUS_H

#include "admin/client/cluster.h"

typedef void volume_status_fn(void *ctx, const struct fs_volume *volume, const char *path);
void volume_status_each(const struct node_facts *n, volume_status_fn *visit, void *ctx);

#endif
