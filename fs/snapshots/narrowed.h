/* narrowed.h (public) - permissions that grant only what those of several inodes all grant. See fs_narrow() in
 * withdrawn.h. */
#ifndef QFS_FS_NARROWED_H
#define QFS_FS_NARROWED_H

#include "fs/fs.h"

/* An inode of a snapshot has this attribute if its permissions have been narrowed since. It is not listed, and its
 * value is encoded as below. In a GETXATTR, the `entries` of struct fs_old_access follow the name. */
#define FS_NARROWED_XATTR "system.quorumfs.narrowed"

struct fs_rights {
    uint32_t mode, uid, gid;
    uint32_t acl_bytes; /* of the access ACL, which agrees with the mode; 0 if there is none */
    uint8_t acl[FS_ACL_BYTES_MAX];
};
#define FS_RIGHTS_BYTES_MAX (3 * sizeof(uint32_t) + FS_ACL_BYTES_MAX)

struct fs_rights fs_rights_of(const struct fs_attr *inode, struct slice acl);
/* The u32 mode, owner and group are followed by the ACL. */
void fs_rights_encode(const struct fs_rights *rights, struct buf *out);
bool fs_rights_decode(struct slice bytes, struct fs_rights *out);

/* Both take away rights of everybody but the owner, and return whether there were any. The first takes what `by` does
 * not grant them. The second takes everything from those who cannot search `dir`. As nobody knows who is in a group,
 * they may take more where the groups differ. */
bool fs_rights_limit(struct fs_rights *rights, const struct fs_rights *by);
bool fs_rights_confine(struct fs_rights *rights, const struct fs_rights *dir);
/* If `last` has withdrawn anything, it takes the place of `rights`, without what they did not grant. An owner whom it
 * does not let read or search keeps the earlier rights. */
void fs_rights_succeed(struct fs_rights *rights, const struct fs_rights *last);

#endif
