/* op_xattr.c - extended attributes. A flag in the inode says that there are some, so that objects without any pay
 * nothing. */
#include "fs/acl.h"
#include "fs/keys/entry.h"
#include "fs/protect.h"
#include "fs/accounts/quota.h"
#include "fs/keys/stamp.h"
#include "fs/xattr.h"

enum { XATTR_MUST_CREATE = 1, XATTR_MUST_REPLACE = 2 };      /* as in setxattr(2) */

static int check_name(struct slice name)
{
    if (name.n == 0 || name.n > FS_XATTR_NAME_MAX) return -ERANGE;
    return memchr(name.p, 0, name.n) ? -EINVAL : 0;
}

int fs_getxattr(const struct fs *fs, uint64_t ino, struct slice name, struct slice *value)
{
    struct inode n;
    int err = check_name(name);
    if (!err) err = fs__inode_get(fs->map, ino, &n);
    if (err) return err;
    return fs__xattr_get(fs->map, &n, name, value) ? 0 : -ENODATA;
}

int fs_listxattr(const struct fs *fs, uint64_t ino, struct buf *names)
{
    struct inode n;
    struct omap_iter it;
    size_t begin = names->n;
    int err = fs__inode_get(fs->map, ino, &n);
    if (err || !n.a.has_xattr) return err;
    for (bool ok = fs__seek_rows(&it, fs->map, ROW_XATTR, ino); ok; ok = fs__next_row(&it, ROW_XATTR, ino)) {
        struct slice name = fs__key_tail(omap_iter_key(&it));
        if (names->n - begin + name.n + 1 > FS_XATTR_LIST_MAX) return -E2BIG;
        buf_append(names, name.p, name.n);
        buf_append(names, "", 1);
    }
    return 0;
}

bool fs_next_xattr(const struct fs *fs, uint64_t ino, struct slice after, struct slice *name, struct slice *value)
{
    struct key k;
    struct omap_iter it;
    struct slice from = fs__key_name(&k, ROW_XATTR, ino, after);
    if (omap_seek(&it, fs->map, from) && slice_eq(omap_iter_key(&it), from)) omap_next(&it);
    if (!it.valid || !fs__key_of(omap_iter_key(&it), ROW_XATTR, ino)) return false;
    *name = fs__key_tail(omap_iter_key(&it));
    *value = omap_iter_value(&it);
    return true;
}

static bool has_most(const struct fs *fs, uint64_t ino)
{
    struct omap_iter it;
    unsigned n = 0, max = fs->extended ? FS_XATTR_MAX : FS_XATTR_MAX_LEGACY;
    for (bool ok = fs__seek_rows(&it, fs->map, ROW_XATTR, ino); ok && n < max; ok = fs__next_row(&it, ROW_XATTR, ino)) n++;
    return n == max;
}

static int set_plain(struct fs *fs, const struct fs_ctx *ctx, struct inode *n, struct slice name, struct slice value,
                     uint32_t flags)
{
    struct slice old;
    bool exists = fs__xattr_get(fs->map, n, name, &old);
    if (exists && (flags & XATTR_MUST_CREATE)) return -EEXIST;
    if (!exists && (flags & XATTR_MUST_REPLACE)) return -ENODATA;
    if (!exists && has_most(fs, n->a.ino)) return -ENOSPC;
    int err = fs__quota_xattr(fs, ctx, n, name, value);
    if (!err) fs__xattr_put(fs->map, n, name, value);
    return err;
}

static void store_changed(struct fs *fs, const struct fs_ctx *ctx, struct inode *n, struct slice name)
{
    if (fs__is_regular(n) && slice_eq(name, slice_str(FS_ENTRY_XATTR))) fs__stamp(fs, n);
    fs__touch_attr(n, ctx->now);
    fs__inode_put(fs->map, n);
}

int fs_setxattr(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, struct slice name, struct slice value,
                uint32_t flags)
{
    struct inode n;
    if (flags & ~(uint32_t)(XATTR_MUST_CREATE | XATTR_MUST_REPLACE)) return -EINVAL;
    int err = check_name(name);
    if (!err && value.n > FS_XATTR_VALUE_MAX) err = -E2BIG;
    if (!err) err = fs__inode_get(fs->map, ino, &n);
    if (!err) err = fs__may_modify(&n);
    if (!err) err = fs__is_acl(fs, name) ? fs__acl_set(fs, ctx, &n, name, value) : set_plain(fs, ctx, &n, name, value, flags);
    if (err) return err;
    n.implicit = false;
    store_changed(fs, ctx, &n, name);
    return 0;
}

int fs_removexattr(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, struct slice name)
{
    struct inode n;
    /* The kernel may remove a file's capabilities by this call before it appends to the file. */
    bool capability = slice_eq(name, slice_str(FS_XATTR_CAPABILITY));
    int err = check_name(name);
    if (!err) err = fs__inode_get(fs->map, ino, &n);
    if (!err) err = capability ? fs__may_append(&n) : fs__may_modify(&n);
    if (err) return err;
    if (!fs__xattr_del(fs->map, &n, name)) return fs__is_acl(fs, name) ? 0 : -ENODATA;
    store_changed(fs, ctx, &n, name);
    return 0;
}
