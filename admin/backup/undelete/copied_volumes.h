/* copied_volumes.h - makes the copy of a snapshot's volume a volume with the same settings.
 *
 * The options precede the files, because they decide how those are stored and charged. The limits follow them, because
 * the original may exceed its own. In between, the command holds the copy, which is marked as unfinished. */
#ifndef QFS_BACKUP_COPIED_VOLUMES_H
#define QFS_BACKUP_COPIED_VOLUMES_H

#include "admin/backup/scan.h"
#include "admin/backup/volume_fit.h"

/* Follows "a volume that". */
#define BACKUP_OMITTED_ADVICE                                                                                          \
    "this snapshot omits. With --no-standby, its files are only at the site that has written them. With "              \
    "--no-scheduled-snapshots, name a manual snapshot, or one of the volume"

/* Makes a new or empty directory an unfinished volume with these options, and stores its id. Returns 0 or the error of
 * fs_volume_create(), which does not make the command fail. */
int backup__copy_create(struct backup_cmd *cmd, uint64_t parent, struct slice name,
                        const struct fs_volume_settings *settings, uint64_t *id);
/* These four return cmd->err, and `path` is for messages. The first holds the volume. The second marks a held one as
 * unfinished, or with an empty advice as finished. The third marks it with cmd->advice, and gives it the remaining
 * options. The fourth sets its limits and schedule, and removes the mark unless `flaw` says why it stays. */
int backup__hold(struct backup_cmd *cmd, uint64_t id, const char *path);
int backup__mark(struct backup_cmd *cmd, uint64_t id, const char *advice, const char *path);
int backup__copy_begin(struct backup_cmd *cmd, uint64_t id, const struct fs_volume_settings *settings,
                       const char *path);
int backup__copy_finish(struct backup_cmd *cmd, uint64_t id, const struct fs_volume_settings *settings,
                        const char *flaw, const char *path);

/* Creates and begins a copy of cmd->snapshot's volume `member` in the directory `ino`, which is `name` in its parent,
 * and is to be at `path`. It may have been begun before. Returns false if the command has failed, or if the files go
 * into the volume around it. */
bool backup__copy_volume(struct backup_cmd *cmd, const struct backup__member *member, uint64_t ino, struct slice name,
                         const char *path, bool in_place, struct fs_volume_settings *settings);
/* Removes the attributes that tie a volume to its Kubernetes claim or to its making. */
void backup__copy_drop_labels(struct backup__member *member);

/* Both make the command fail if the copy would lose a volume of the tree or its settings (volume_fit.h). They change
 * nothing, and return cmd->err. The second is for a rollback, which lists the paths below `top` as slice32. */
int backup__copy_check_volumes(struct backup_cmd *cmd, struct backup__tree tree, struct buf *from, struct slice to);
int backup__copy_check_revivals(struct backup_cmd *cmd, struct backup__tree tree, struct slice top, bool creates_top,
                                struct slice paths);

#endif
