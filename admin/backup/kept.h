/* kept.h - carries the older versions of the damaged files that an increment has left out through its restore.
 *
 * Each takes the path of the damaged file, so that later increments find the tree that they expect. While the increment
 * is applied, it has a temporary name in the deepest directory that contains both paths. */
#ifndef QFS_BACKUP_KEPT_H
#define QFS_BACKUP_KEPT_H

#include "admin/backup/job.h"

struct backup__kept {
    struct buf older, newer; /* the paths */
    uint64_t ino;            /* 0 unless it is held */
    char temporary[40];
};

/* Returns the directory of the temporary name. */
struct slice backup__kept_directory(const struct backup__kept *file);
/* Gives the older version its temporary name, if an earlier archive had it. The paths are relative to `top`. */
void backup__kept_hold(struct backup__kept *file, struct backup_job *job, struct fs_attr top);
/* Gives a held file its new name. */
void backup__kept_place(struct backup__kept *file, struct backup_job *job, struct fs_attr top);
/* Warns that the older version stays behind in the earlier archives. */
void backup__kept_decline(struct backup__kept *file, struct backup_job *job);

#endif
