/* nested.h - keeps a failed lookup from detaching a *nested* filesystem, which is one that is mounted below this mount.
 *
 * If the LOOKUP of a cached name fails with any error but EINTR or ENOMEM, the kernel drops the name and every mount
 * below it, in all namespaces (fuse_dentry_revalidate()). A name on the way to a nested filesystem therefore gets one
 * of those two errors, unless it is really gone. After a crash, the guard sends that error before the kernel aborts
 * the requests. */
#ifndef QFS_MOUNT_NESTED_H
#define QFS_MOUNT_NESTED_H

#include "mount/caller/namespaces.h"
#include "mount/request.h"

/* For a LOOKUP in the input buffer. It sets r->dentry[0], and records the request in the ledger until it ends. */
void mount__nested_watch(struct request *r, const char *name);
/* `dentry` is a key of kernel/dentry.c. */
bool mount__name_may_be_cached(const struct mount *m, struct slice dentry);
enum nesting mount__nesting_of(const struct mount *m, struct slice dentry);
/* Returns the status to send for a LOOKUP that has failed with `status`. */
int mount__nested_error(const struct mount *m, struct slice dentry, int status);
/* For the guard. `device` is the descriptor from which the dead process has read its requests. */
void mount__nested_after_crash(const struct mount *m, int device);

#endif
