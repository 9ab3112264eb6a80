/* protect.h - the immutable and append-only flags, and the removal of set-id bits and file capabilities.
 *
 * The rules are those of ext4. They are applied here because a kernel knows nothing of other mounts or of key/value
 * clients. They depend only on the caller, the inode and its extended attributes. */
#ifndef QFS_FS_PROTECT_H
#define QFS_FS_PROTECT_H

#include "fs/inode.h"

/* Each check returns 0 or -EPERM. Appending to a directory means adding an entry. */
static inline int fs__may_append(const struct inode *n) { return n->a.flags & FS_FLAG_IMMUTABLE ? -EPERM : 0; }
static inline int fs__may_modify(const struct inode *n) { return n->a.flags & FS_FLAGS_PROTECTING ? -EPERM : 0; }
int fs__may_unlink(const struct inode *dir, const struct inode *child);
int fs__may_setattr(const struct inode *n, uint32_t mask);

/* Returns false if the caller is known to be neither privileged nor a member of the file's group. */
bool fs__may_keep_setgid(const struct fs_ctx *ctx, const struct inode *n);

/* Remove the privileges that a file loses when its contents change, or when setattr is applied to it (before the owner
 * changes). The caller stores the inode. */
void fs__strip_on_write(struct fs *fs, const struct fs_ctx *ctx, struct inode *n);
void fs__strip_on_setattr(struct fs *fs, const struct fs_ctx *ctx, struct inode *n, uint32_t mask);

#endif
