/* replacing.h - decides whether archives may replace the files of a volume. They must be whole, and belong to it.
 * With cmd->copy.despite_locks, they may be of another directory, or lack damaged files. */
#ifndef QFS_BACKUP_REPLACING_H
#define QFS_BACKUP_REPLACING_H

#include "admin/backup/archive/reader.h"

/* The caller sets the first three fields, and zeroes the rest. */
struct backup__replacing {
    struct backup_cmd *cmd;
    struct buf *key; /* the volume's path, as "a/b" */
    struct fs_attr root;

    const char *gap;    /* why the latest archive lacks files, or NULL */
    struct buf wrapper; /* a directory with the volume's name that has all members so far; the caller frees it */
};

/* Each function makes the command fail for a refusal. This one takes every member of every archive. */
void backup__replacing_admit(struct backup__replacing *replacing, const struct backup__reader *reader);
/* Call it before the first change. Only the last archive counts, because an increment completes its base. */
void backup__replacing_check_whole(const struct backup__replacing *replacing);
/* Call it when the last archive has been verified, with its count in cmd->damaged. It accepts any other restore. */
void backup__replacing_check_damage(struct backup_cmd *cmd);

#endif
