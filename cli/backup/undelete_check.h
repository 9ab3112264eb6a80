/* undelete_check.h - keeps undelete from restoring lost data in silence. A copy shares the snapshot's data without
 * reading it, so these functions read it. */
#ifndef QFS_CLI_BACKUP_UNDELETE_CHECK_H
#define QFS_CLI_BACKUP_UNDELETE_CHECK_H

#include "admin/backup/undelete/choice.h"

/* Replaces an unreadable version of a regular file with the newest readable one, and says so. Returns whether *version
 * is known to be readable. */
bool undelete_prefer_readable(struct backup_history *history, const char *path, bool replaces,
                              struct backup_version *version);
/* Reads the files in cmd->copy.copied, if that is set, and frees the set. `path` is the version's. It names each
 * unreadable file, and returns an exit code. With `replaces`, nothing has been copied yet. */
int undelete_verify(struct backup_history *history, const struct backup_version *version, const char *path,
                    bool replaces, struct backup_cmd *cmd);
/* Reads all files of the version, and names the unreadable ones. It follows a successful undelete_verify() for a
 * rollback, so those are files that the rollback leaves as they are. */
void undelete_warn_of_unchanged(struct backup_history *history, const struct backup_version *version, const char *path);

#endif
