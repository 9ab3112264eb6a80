/* acl.h - POSIX access control lists, stored as extended attributes in the format that Linux uses for them.
 *
 * The kernel enforces an ACL. This module validates it, keeps it consistent with the mode, and implements inheritance.
 * The functions write xattr rows and update the inode in memory; the caller stores the inode. */
#ifndef QFS_FS_ACL_H
#define QFS_FS_ACL_H

#include "fs/inode.h"

/* Returns true if `name` is one of the two ACL attributes and ACL rules are in force. */
bool fs__is_acl(const struct fs *fs, struct slice name);

/* Sets an ACL. An access ACL also sets the permission bits, and is stored only if the mode cannot express it.
 * Errors: EINVAL (malformed), E2BIG, EACCES (default ACL on a non-directory), EOPNOTSUPP (symbolic link). */
int fs__acl_set(struct fs *fs, const struct fs_ctx *ctx, struct inode *n, struct slice name, struct slice value);

/* Copies the permission bits of `n` into its access ACL, if it has one. */
void fs__acl_chmod(struct fs *fs, struct inode *n);

/* Gives a new inode the default ACL of its directory. If there is none, applies the caller's umask instead. */
void fs__acl_inherit(struct fs *fs, const struct fs_ctx *ctx, const struct inode *dir, struct inode *child);

#endif
