/* access.h - repeats the kernel's permission check for an inode whose check (kernel/checks.h) has failed.
 *
 * The kernel may have judged the caller by old permissions. The mount sees neither ACLs nor the supplementary groups of
 * a caller outside its PID namespace, so these do not restore a right that a change may have withdrawn. */
#ifndef QFS_MOUNT_OPS_ACCESS_H
#define QFS_MOUNT_OPS_ACCESS_H

#include <unistd.h>

#include "mount/request.h"

/* These return true if they have answered the request with an error, or have passed it to mount__recheck().
 * `rights` consists of R_OK, W_OK and X_OK. */
bool mount__refuse_access(fuse_req_t req, uint64_t id, unsigned rights);
bool mount__refuse_open(fuse_req_t req, uint64_t id, int flags);
bool mount__refuse_lookup(fuse_req_t req, uint64_t parent, const char *name);

#endif
