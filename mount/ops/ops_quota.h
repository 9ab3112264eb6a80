/* ops_quota.h (public) - lets users read their own quotas through the mount. */
#ifndef QFS_MOUNT_OPS_QUOTA_H
#define QFS_MOUNT_OPS_QUOTA_H

#include <stdbool.h>
#include <stdint.h>

/* The value is the u64 OFF and the DATA of a QUOTA_GET for the inode and for the caller's user and groups. If
 * they do not fit, OFF has KV_QUOTA_MORE, and the name followed by ".N" gives those after the first N entries. */
#define MOUNT_QUOTA_XATTR "system.quorumfs.quota"

struct request;
/* Returns whether this is one of those names, and sets N. */
bool mount__quota_name(const char *name, uint64_t *skipped);
/* Handles a GETXATTR of such a name. */
void mount__quota_request(struct request *r, uint64_t skipped);

#endif
