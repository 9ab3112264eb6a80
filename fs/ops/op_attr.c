/* op_attr.c - setattr: mode, owner, times, size. */
#include "fs/acl.h"
#include "fs/data/data.h"
#include "fs/protect.h"
#include "fs/accounts/quota.h"

#define MASK_ALL                                                                                                       \
    (FS_SET_MODE | FS_SET_UID | FS_SET_GID | FS_SET_SIZE | FS_SET_ATIME | FS_SET_MTIME | FS_SET_ATIME_NOW |            \
     FS_SET_MTIME_NOW | FS_SET_CTIME | FS_SET_IF_NAMED | FS_SET_NO_IDS)

/* All but the size, after it: truncation marks mtime, and an explicit time wins over that. */
static void set_plain(struct fs *fs, const struct fs_ctx *ctx, struct inode *n, uint32_t mask, const struct fs_attr *in)
{
    int64_t now = ctx->now;
    if (mask & FS_SET_MODE) n->a.mode = (n->a.mode & S_IFMT) | (in->mode & 07777);
    if (mask & FS_SET_MODE) fs__acl_chmod(fs, n);
    fs__strip_on_setattr(fs, ctx, n, mask);
    if (mask & FS_SET_NO_IDS) n->a.mode &= ~(n->a.mode & S_IXGRP ? S_ISUID | S_ISGID : (uint32_t)S_ISUID);
    if (mask & FS_SET_UID) n->a.uid = in->uid;
    if (mask & FS_SET_GID) n->a.gid = in->gid;
    if (mask & FS_SET_CTIME && in->ctime > now) now = in->ctime;
    if (!(mask & FS_SET_SIZE)) fs__touch_attr(n, now);
    if (mask & FS_SET_ATIME_NOW) {
        n->a.atime = n->a.ctime;
    } else if (mask & FS_SET_ATIME) {
        n->a.atime = in->atime;
    }
    if (mask & FS_SET_MTIME_NOW) {
        n->a.mtime = n->a.ctime;
    } else if (mask & FS_SET_MTIME) {
        n->a.mtime = in->mtime;
    }
    /* Any other change makes a directory permanent. */
    n->implicit = mask & FS_SET_IMPLICIT && fs__is_dir(n) && !fs__is_volume_root(n);
}

static int set_with_size(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, uint32_t mask,
                         const struct fs_attr *in, struct fs_attr *out)
{
    struct data d;
    int err = fs__data_init(&d, fs, ino);
    if (!err) err = fs__may_modify(&d.inode);
    if (!err) err = fs__quota_chown(fs, ctx, &d.inode, mask, in);
    if (err) return err;
    if (mask & FS_SET_IF_NAMED && d.inode.a.nlink == 0) return -ENOENT;
    if (in->size > FS_SIZE_MAX) return -EFBIG;
    /* A file that grows keeps the space that is reserved beyond its end. */
    err = fs__data_plan_clear(&d, fs, in->size > d.inode.a.size ? FS_SIZE_MAX : in->size, FS_SIZE_MAX);
    if (!err) err = fs__plan_check(&d.plan, &d.inode, &d.counters);
    if (!err) {
        fs__data_apply(&d, fs, ctx, in->size, in->size, FS_SIZE_MAX);
        set_plain(fs, ctx, &d.inode, mask, in);
        fs__data_store(&d, fs);
        fs__attr_out(&d.inode, out);
    }
    fs__plan_free(&d.plan);
    return err;
}

int fs_setattr(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, uint32_t mask, const struct fs_attr *in,
               struct fs_attr *out)
{
    struct inode n;
    if (mask & ~(uint32_t)(MASK_ALL | (fs->extended ? FS_SET_IMPLICIT : 0))) return -EINVAL;
    if (mask & FS_SET_SIZE) return set_with_size(fs, ctx, ino, mask, in, out);
    int err = fs__inode_get(fs->map, ino, &n);
    if (!err && mask) err = fs__may_setattr(&n, mask);
    if (!err) err = fs__quota_chown(fs, ctx, &n, mask, in);
    if (err) return err;
    if (mask) {
        set_plain(fs, ctx, &n, mask, in);
        fs__inode_put(fs->map, &n);
    }
    fs__attr_out(&n, out);
    return 0;
}
