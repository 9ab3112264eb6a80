/* reopened.h - keeps a copy from a snapshot from opening what has been closed since.
 *
 * A copy gets the permissions of the snapshot's moment. If root copied a file that has got `chmod go=` since, others
 * could read in the copy what .snapshots refuses them (fs/snapshots/withdrawn.h). For each entry that has changed, the
 * check therefore imagines the users who could read its copy, and asks the cluster about each. An undelete in place
 * narrows the permissions instead (KV_SCAN_NARROWED), and a rollback is asked to undo those changes. */
#ifndef QFS_BACKUP_REOPENED_H
#define QFS_BACKUP_REOPENED_H

#include "admin/backup/cmd.h"

/* Makes the command fail if a copy between these paths would reopen something of cmd->snapshot. It changes nothing, and
 * returns cmd->err. */
int backup__check_reopened(struct backup_cmd *cmd, const char *from, const char *to);

#endif
