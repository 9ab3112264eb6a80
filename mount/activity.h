/* activity.h (public) - counts the requests of each process and file, for `quorumfs top MOUNTPOINT`.
 *
 * Counting starts with the first read of MOUNT_ACTIVITY_XATTR and stops soon after the last, so a mount that nobody
 * watches pays nothing. A read returns the last complete interval of one second. Root and the mount's owner see all
 * requests. Other users see their own, and only the paths that they could list. */
#ifndef QFS_MOUNT_ACTIVITY_H
#define QFS_MOUNT_ACTIVITY_H

#include <stdint.h>

/* A virtual attribute of the mount's root directory. Its value is JSON, which quorumfs-json(7) describes. */
#define MOUNT_ACTIVITY_XATTR "system.quorumfs.activity"
/* For the order of "busiest first", this many bytes weigh as much as one operation. */
#define MOUNT_ACTIVITY_OPERATION_BYTES 65536u

struct mount;
struct request;

/* Call these two only while mount_stats.activity is set. */
void mount__activity_begin(const struct request *r);
void mount__activity_end(const struct request *r, uint64_t now);
void mount__activity_reply(struct request *r);
void mount__activity_stop(struct mount *m);

#endif
