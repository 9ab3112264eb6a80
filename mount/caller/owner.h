/* owner.h - refuses a change that needs ownership if another mount has given the inode away.
 *
 * For fchmod(2), fchown(2), futimens(3), ACLs and inode flags, the kernel uses the owner that it has cached, however
 * old that is. */
#ifndef QFS_MOUNT_CALLER_OWNER_H
#define QFS_MOUNT_CALLER_OWNER_H

#include "mount/request.h"

/* Like mount__send(), but a former owner is refused. */
void mount__send_as_owner(struct request *r);

#endif
