/* restorable.h - finds the newest snapshot with an intact version of each damaged file, by reading the versions. */
#ifndef QFS_RECOVER_RESTORABLE_H
#define QFS_RECOVER_RESTORABLE_H

#include "admin/backup/backup.h"
#include "admin/client/reports/at_risk.h"

/* A zeroed list is empty. */
struct restorable {
    struct restorable_file *files; /* ordered by snapshot, and then by inode */
    size_t count;
    struct omap *by_path; /* from the hash of a path to the name of its snapshot */
    bool incomplete;      /* The search has failed, so further files may have an intact version. */
};

/* The damaged paths are those of cmd->snapshot, or of the present tree. It searches the given snapshots of the cluster,
 * and those of the files' volumes. */
void restorable_find(struct backup_cmd *cmd, const struct fs_snapshot *snapshots, size_t count,
                     const struct at_risk *damaged, struct restorable *out);
/* Returns the name of the snapshot for a path of the damaged list, which is empty if there is none. */
struct slice restorable_snapshot(const struct restorable *list, struct slice path);
/* Prints a heading, and a line for each file with its snapshot. The list must not be empty. */
void restorable_print(FILE *to, const struct restorable *list);
/* Prints the `undelete` commands, and then the `mv` and `ln` commands for the names that the snapshots lack. */
void restorable_print_commands(FILE *to, const struct restorable *list);
void restorable_free(struct restorable *list);

#endif
