/* permissions.h - tracks whether the kernel is known to have the mode, owner and group of one inode. Pure.
 *
 * The kernel discards the attributes in a reply if anything has updated the inode since it made the request: another
 * reply, a notification or a write. It then judges the caller by the permissions that it had, and does not tell the
 * mount. That is harmless only if they are the same. New permissions are therefore in doubt until one of these:
 *
 *  - A check (inspector.h) has seen them in the kernel.
 *  - A thread has installed the reply to its own chmod or chown, which the kernel never discards.
 *
 * After either, the kernel discards the replies to all earlier requests, so the old permissions cannot return. */
#ifndef QFS_MOUNT_KERNEL_PERMISSIONS_H
#define QFS_MOUNT_KERNEL_PERMISSIONS_H

#include "fs/fs.h"

struct permissions {
    uint64_t digest;   /* of the latest ones; 0 if the mount has seen none */
    int32_t installer; /* a thread that may not yet have installed a reply that the kernel never discards */
    uint32_t mode, uid, gid;
    uint8_t withdrawn; /* the rights (rwx) that others than the owner may have lost since the doubt began */
    bool check_failed; /* since the doubt began */
    bool doubted;
    bool disturbed; /* The current check proves nothing about the latest permissions. */
    bool old_acl;   /* The kernel may have cached an earlier ACL, or the absence of one. */
};

static inline bool permissions__are_certain(const struct permissions *p) { return !p->doubted && !p->installer; }

/* Covers the node id, mode, owner and group. It is never 0. */
uint64_t permissions__digest(const struct fs_attr *attr);
/* Takes the attributes of every reply before it is sent or held. The first ones are those of a new kernel inode. */
void permissions__seen(struct permissions *p, const struct fs_attr *attr);
/* The kernel may have any attributes. */
void permissions__doubt(struct permissions *p);
/* Precedes permissions__seen() for the reply to a SETATTR with these flags. The permissions that another mount has set
 * need a check, because a thread that Linux's wait_event() has just woken can appear to sleep before it has installed
 * them. */
bool permissions__setattr_ends_doubt(const struct permissions *p, const struct fs_attr *attr, uint32_t flags);
/* The kernel installs the attributes seen last whenever `thread` runs, even over newer ones. */
void permissions__forced(struct permissions *p, int32_t thread, bool ends_doubt);
/* The thread has sent another request or has slept since its last reply. */
void permissions__receipt(struct permissions *p, int32_t thread);
/* Returns the thread for whose receipt the check has to wait first, or 0. */
int32_t permissions__begin_check(struct permissions *p);
/* The check has found that the kernel has the attributes of its own request. */
void permissions__confirm(struct permissions *p);
/* Replaces the attributes of a request that has waited, if newer ones have been reported meanwhile. Otherwise the old
 * ones would count as the latest, and the reply to a SETATTR could undo what a check has confirmed. */
void permissions__catch_up(struct fs_attr *attr, const struct fs_attr *reported);
/* Precedes the reply to a GETATTR. `changed`: the ctime differs from that of the previous one. Returns true if the
 * kernel's ACLs have to be invalidated now. */
bool permissions__review_acl(struct permissions *p, bool changed, bool may_have_acl);

#endif
