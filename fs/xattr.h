/* xattr.h - the rows that hold extended attributes. The functions keep has_xattr of the inode in memory up to date; the
 * caller stores the inode. A name has 1 to FS_XATTR_NAME_MAX bytes. */
#ifndef QFS_FS_XATTR_H
#define QFS_FS_XATTR_H

#include "fs/inode.h"

/* Returns false if the attribute does not exist. The value is valid until the map changes. */
bool fs__xattr_get(const struct omap *map, const struct inode *n, struct slice name, struct slice *value);
void fs__xattr_put(struct omap *map, struct inode *n, struct slice name, struct slice value);
/* Returns false if the attribute did not exist. */
bool fs__xattr_del(struct omap *map, struct inode *n, struct slice name);

#endif
