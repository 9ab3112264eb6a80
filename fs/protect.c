/* protect.c - inode flags and the removal of privileges. */
#include "fs/protect.h"

#include <fcntl.h>

#include "fs/xattr.h"

int fs_setflags(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, uint32_t flags, uint32_t permitted,
                struct fs_attr *out)
{
    struct inode n;
    if (!fs->extended || (flags & ~(uint32_t)FS_FLAGS_ALL)) return -EOPNOTSUPP;
    int err = fs__inode_get(fs->map, ino, &n);
    if (err) return err;
    if (!fs__is_regular(&n) && !fs__is_dir(&n)) return -ENOTTY;
    uint32_t changed = n.a.flags ^ flags;
    bool stays_immutable = n.a.flags & flags & FS_FLAG_IMMUTABLE;
    if ((changed & ~permitted) || (changed && stays_immutable)) return -EPERM;
    n.a.flags = (uint8_t)flags;
    n.implicit = false;
    fs__touch_attr(&n, ctx->now);
    fs__inode_put(fs->map, &n);
    fs__attr_out(&n, out);
    return 0;
}

int fs_may_open(const struct fs_attr *attr, int open_flags)
{
    if (fs_tag_of(attr->ino) && (open_flags & (O_ACCMODE | O_TRUNC)) != O_RDONLY) return -EROFS;
    if (open_flags & O_TRUNC) return attr->flags & FS_FLAGS_PROTECTING ? -EPERM : 0;
    if ((open_flags & O_ACCMODE) == O_RDONLY) return 0;
    return attr->flags & (open_flags & O_APPEND ? FS_FLAG_IMMUTABLE : FS_FLAGS_PROTECTING) ? -EPERM : 0;
}

int fs__may_unlink(const struct inode *dir, const struct inode *child)
{
    int err = fs__may_modify(dir);
    return err ? err : fs__may_modify(child);
}

/* An append-only file accepts a plain touch(1), which sets both times to the present. */
int fs__may_setattr(const struct inode *n, uint32_t mask)
{
    mask &= ~(uint32_t)(FS_SET_CTIME | FS_SET_NO_IDS);
    return mask == 0 || mask == (FS_SET_ATIME_NOW | FS_SET_MTIME_NOW) ? fs__may_append(n) : fs__may_modify(n);
}

static bool is_unprivileged(const struct fs_ctx *ctx) { return ctx->caller.known && !ctx->caller.keeps_setid; }

bool fs__may_keep_setgid(const struct fs_ctx *ctx, const struct inode *n)
{
    return !is_unprivileged(ctx) || ctx->caller.gid == n->a.gid;
}

static void strip_setid(const struct fs_ctx *ctx, struct inode *n)
{
    n->a.mode &= ~(uint32_t)S_ISUID;
    if ((n->a.mode & S_IXGRP) || !fs__may_keep_setgid(ctx, n)) n->a.mode &= ~(uint32_t)S_ISGID;
}

void fs__strip_on_write(struct fs *fs, const struct fs_ctx *ctx, struct inode *n)
{
    if (!fs->extended) return;
    fs__xattr_del(fs->map, n, slice_str(FS_XATTR_CAPABILITY));
    if (is_unprivileged(ctx)) strip_setid(ctx, n);
}

void fs__strip_on_setattr(struct fs *fs, const struct fs_ctx *ctx, struct inode *n, uint32_t mask)
{
    if (!fs->extended || fs__is_dir(n)) return;
    bool changes_owner = mask & (FS_SET_UID | FS_SET_GID);
    /* chown(-1, -1) arrives as a change of ctime alone. Anyone may call it, but only the owner may change the mode. */
    bool empty_chown = mask == FS_SET_CTIME && ctx->caller.uid == n->a.uid;
    if (changes_owner) {
        fs__xattr_del(fs->map, n, slice_str(FS_XATTR_CAPABILITY));
        if (ctx->caller.known) strip_setid(ctx, n);
    } else if ((empty_chown || (mask & FS_SET_SIZE)) && is_unprivileged(ctx)) {
        strip_setid(ctx, n);
    }
}
