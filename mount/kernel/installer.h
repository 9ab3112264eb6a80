/* installer.h - holds a GETATTR until another thread has installed the reply to its own change of the inode.
 *
 * A check (checks.h) would do that too. However, an inspector without privileges follows a path, and if that needs a
 * directory lock that a waiting caller holds, only a timeout ends the wait. */
#ifndef QFS_MOUNT_KERNEL_INSTALLER_H
#define QFS_MOUNT_KERNEL_INSTALLER_H

#include "mount/request.h"

/* r->node must have an installer (permissions.h). Afterwards resend() fetches the attributes again. */
void mount__installer_await(struct request *r, void (*resend)(struct request *r));

#endif
