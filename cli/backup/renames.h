/* renames.h - pairs the removals and additions of `snapshot diff` that concern the same inode. */
#ifndef QFS_CLI_BACKUP_RENAMES_H
#define QFS_CLI_BACKUP_RENAMES_H

#include "admin/backup/backup.h"

/* A backup_diff_fn whose context is a struct buf, which starts empty. */
void renames_collect(void *list, enum backup_difference kind, struct slice path, const struct fs_attr *attr);

typedef void renames_fn(void *ctx, struct slice from, struct slice to, const struct fs_attr *attr);
/* Reports the collected differences in their order, and frees them. What has only moved with its directory is left
 * out. A renamed file whose contents or permissions differ is also reported as changed. */
void renames_report(struct buf *list, backup_diff_fn *report, renames_fn *renamed, void *ctx);

#endif
