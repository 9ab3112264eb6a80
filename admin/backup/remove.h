/* remove.h - deletes trees in the cluster by inode numbers, so that no symbolic link can lead out of them. Flags such
 * as those of `chattr +i` do not protect a file. Each function can be repeated, and returns cmd->err. */
#ifndef QFS_BACKUP_REMOVE_H
#define QFS_BACKUP_REMOVE_H

#include "admin/backup/cmd.h"

/* Deletes the entries of a directory, and the volumes among them with their snapshots. `path` is for messages. */
int backup__empty(struct backup_cmd *cmd, uint64_t dir, const char *path);
/* Deletes everything in a volume but its directories, which lose their flags. Appends each of those to `paths` as a
 * slice32, relative to the volume. */
int backup__remove_files(struct backup_cmd *cmd, uint64_t volume, const char *path, struct buf *paths);
/* Also deletes the directory itself, which is `name` in `parent`, and may be a volume. */
int backup__remove(struct backup_cmd *cmd, uint64_t parent, struct slice name, uint64_t dir, const char *path);
/* Deletes no more of that directory than its owner could. It enters no directory of another user, and respects flags.
 */
int backup__remove_as_owner(struct backup_cmd *cmd, uint64_t parent, struct slice name, const struct fs_attr *dir,
                            const char *path);

#endif
