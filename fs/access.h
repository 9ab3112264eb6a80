/* access.h (public) - the access check of acl(5), for the few decisions that the kernel cannot make. */
#ifndef QFS_FS_ACCESS_H
#define QFS_FS_ACCESS_H

#include "fs/fs.h"

struct fs_process {
    bool (*is_user)(void *arg, uint32_t uid);
    bool (*is_in_group)(void *arg, uint32_t gid);
    void *arg;
};

/* `accounts` has the u64 ids of the process's user and groups, as fs_user() and fs_group() make them. */
struct fs_process fs_process_of(struct slice *accounts);

/* Returns whether the process has all of the `rights`, which are bits of S_IRWXO. `acl` is the value of the inode's
 * access ACL, and may be empty. Capabilities are not considered. */
bool fs_grants(const struct fs_attr *inode, struct slice acl, struct fs_process process, unsigned rights);

#endif
