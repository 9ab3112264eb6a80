/* ops_quota.h - lets users read their own quotas through the mount. */
#ifndef QFS_MOUNT_OPS_QUOTA_H
#define QFS_MOUNT_OPS_QUOTA_H

/* The value is the u64 OFF and the DATA of a QUOTA_GET for the inode and for the caller's user and groups. */
#define MOUNT_QUOTA_XATTR "system.quorumfs.quota"

struct request;
/* Handles a GETXATTR of that name. */
void mount__quota_request(struct request *r);

#endif
