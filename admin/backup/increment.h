/* increment.h - decides what an incremental backup contains. See "Backups" in docs/dev/FORMATS.md.
 *
 * An increment starts with a list of the paths to remove, which includes the old versions of changed files. It then has
 * each new or changed object, each volume, the directories above them, and all names of each file that it has. It
 * lists nothing in a volume that its snapshot omits; see carried.h. */
#ifndef QFS_BACKUP_INCREMENT_H
#define QFS_BACKUP_INCREMENT_H

#include "admin/backup/scan.h"

#define INCREMENT_LIST_NAME ".quorumfs-removed"
/* An entry of the list is one of these bytes, a path and a zero byte. Entries precede their directories. */
enum { REMOVED_FILE = 'f', REMOVED_DIRECTORY = 'd' };
/* Pairs of these entries come first. They name the older version of a damaged file, and the path that it takes. */
enum { KEPT_FROM = 'k', KEPT_AS = 'a' };

struct backup__increment {
    struct buf removed;  /* the list */
    struct omap *paths;  /* hashes of the paths to archive */
    struct omap *linked; /* inodes that did not change but have a new path, because a directory was renamed */
    uint64_t bytes;      /* of the files to archive */
    struct buf replaced; /* if `replacing`, the directory being compared that is not the same volume in both trees */
    bool replacing;
};

/* ---- the list ---- */

void backup__list_add(struct buf *list, uint8_t kind, struct slice path);
/* Takes the first entry from `rest`. Returns false at the end. */
bool backup__list_next(struct slice *rest, uint8_t *kind, struct slice *path);
void backup__list_reverse(struct buf *list);
/* Returns a set for backup__paths_have(), which the caller frees. */
struct omap *backup__removed_directories(struct slice list);

/* ---- planning ---- */

/* Compares the older and the newer tree. Returns cmd->err. */
int backup__increment_plan(struct backup__increment *plan, struct backup_cmd *cmd, const struct backup__tree trees[2],
                           struct buf *dir);
/* Adds the older versions of the files whose inode numbers are in `damaged` to the list. */
void backup__increment_keep(struct backup__increment *plan, struct backup_cmd *cmd, const struct backup__tree trees[2],
                            struct buf *dir, const struct omap *damaged);
bool backup__increment_has(const struct backup__increment *plan, struct slice path);
void backup__increment_free(struct backup__increment *plan);

#endif
