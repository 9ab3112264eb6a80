/* rights.h - judges a caller's access to an inode as the kernel does, from what the mount knows. Pure.
 *
 * The mount never has an inode's ACL, and /proc may not show a caller's credentials. Each such doubt is an argument.
 * The verdict is certain only if it holds however the doubts are resolved. */
#ifndef QFS_MOUNT_CALLER_RIGHTS_H
#define QFS_MOUNT_CALLER_RIGHTS_H

#include <unistd.h>

#include "fs/fs.h"

enum rights_verdict { RIGHTS_DENIED, RIGHTS_POSSIBLE, RIGHTS_GRANTED };

enum {
    RIGHTS_DOUBT_ACL = 1,          /* The inode may have an access ACL. */
    RIGHTS_DOUBT_GROUP = 2,        /* The caller may be in the inode's group or not. */
    RIGHTS_DOUBT_CAPABILITIES = 4, /* The caller may have any capabilities. */
};

struct rights_caller {
    uint32_t uid;
    bool in_group;                  /* The inode's group is its primary group or a supplementary one. */
    bool dac_override, read_search; /* It has CAP_DAC_OVERRIDE or CAP_DAC_READ_SEARCH over the inode. */
};

/* Any extended attribute may be an ACL. */
static inline unsigned rights__acl_doubt(const struct fs_attr *inode)
{
    return inode->has_xattr ? RIGHTS_DOUBT_ACL : 0;
}

/* `wanted` consists of R_OK, W_OK and X_OK. Of the inode, only the mode and the owner count. */
enum rights_verdict rights__judge(const struct fs_attr *inode, struct rights_caller caller, unsigned wanted,
                                  unsigned doubts);
/* Returns the rights that open(2) needs for these flags. */
unsigned rights__to_open(int flags);

#endif
