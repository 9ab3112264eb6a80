/* unreadable.h - finds the files whose data is lost, by reading them. */
#ifndef QFS_BACKUP_UNREADABLE_H
#define QFS_BACKUP_UNREADABLE_H

#include "admin/backup/scan.h"

/* `members` has the struct backup__member of a scan. Adds the numbers of those that cannot be read to `damaged`. */
void backup__find_damaged(struct backup_cmd *cmd, struct backup__tree tree, struct buf *members, struct omap *damaged);
/* Returns whether a set of inode numbers has that of the member. */
bool backup__has_inode(const struct omap *set, const struct backup__member *member);

#endif
