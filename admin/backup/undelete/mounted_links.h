/* mounted_links.h - links a file again that still has another name in a mount. See survivors.h. */
#ifndef QFS_BACKUP_MOUNTED_LINKS_H
#define QFS_BACKUP_MOUNTED_LINKS_H

#include "admin/backup/undelete/mounted.h"

struct mounted__links;

struct mounted__links *mounted__links_new(const struct mounted_versions *all, const struct mounted_version *version);
/* Accepts NULL. */
void mounted__links_free(struct mounted__links *links);
/* Gives the survivor of a file in the snapshot this name. Returns false if the file has to be copied. */
bool mounted__link_again(struct mounted__links *links, const struct stat *past, int dir, const char *name);

#endif
