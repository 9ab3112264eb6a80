/* xattr.c - the rows that hold extended attributes. */
#include "fs/xattr.h"

#include "fs/accounts/quota.h"

bool fs__xattr_get(const struct omap *map, const struct inode *n, struct slice name, struct slice *value)
{
    struct key k;
    return n->a.has_xattr && omap_get(map, fs__key_name(&k, ROW_XATTR, n->a.ino, name), value);
}

void fs__xattr_put(struct omap *map, struct inode *n, struct slice name, struct slice value)
{
    struct key k;
    fs__account_xattr(map, n->a.ino, name, &value);
    omap_put(map, fs__key_name(&k, ROW_XATTR, n->a.ino, name), value);
    n->a.has_xattr = true;
}

bool fs__xattr_del(struct omap *map, struct inode *n, struct slice name)
{
    struct key k;
    struct omap_iter it;
    if (n->a.has_xattr) fs__account_xattr(map, n->a.ino, name, NULL);
    if (!n->a.has_xattr || !omap_del(map, fs__key_name(&k, ROW_XATTR, n->a.ino, name))) return false;
    n->a.has_xattr = fs__seek_rows(&it, map, ROW_XATTR, n->a.ino);
    return true;
}
