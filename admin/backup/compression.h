/* compression.h - stores the cluster's setting for compression in a backup, and restores it.
 *
 * If the setting is on, the archive's top directory has the attribute COMPRESSION_XATTR. */
#ifndef QFS_BACKUP_COMPRESSION_H
#define QFS_BACKUP_COMPRESSION_H

#include "admin/backup/archive/member.h"

/* Adds the current setting to a member of a scan, if it is the top directory. */
void backup__compression_describe(struct backup_cmd *cmd, struct backup__member *member);
/* Turns the setting on if the cluster is empty. If it stays off, the command warns. Returns whether it is on. */
bool backup__compression_restore(struct backup_cmd *cmd, bool is_empty);

#endif
