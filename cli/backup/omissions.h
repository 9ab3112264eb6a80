/* omissions.h - names the volumes whose files snapshots lack, in the reports about those snapshots. */
#ifndef QFS_CLI_BACKUP_OMISSIONS_H
#define QFS_CLI_BACKUP_OMISSIONS_H

#include "admin/backup/backup.h"

/* As backup_find_omitted(), for the volumes that the identity may see. */
int omissions_find(struct backup_cmd *cmd, const struct fs_snapshot *snapshots, size_t count,
                   backup_omission_fn *report, void *ctx);
/* Appends the volume's path, escaped for a terminal. */
void omissions_put_name(struct buf *out, const struct backup_omission *omission);
/* Warns once of each omitted volume that lies at, above or below a path such as "/a/b". Returns cmd->err. */
int omissions_warn(struct backup_cmd *cmd, const struct fs_snapshot *snapshots, size_t count, const char *path);

#endif
