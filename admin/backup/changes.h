/* changes.h - the paths at which two trees differ, from the cluster's history.
 *
 * A scan of only these paths gives the same objects as a whole scan, at a cost that does not depend on the size of the
 * tree. Where the history cannot tell, or would cost more, the trees stay as they are and are scanned whole. */
#ifndef QFS_BACKUP_CHANGES_H
#define QFS_BACKUP_CHANGES_H

#include "admin/backup/scan.h"
#include "fs/snapshots/delta.h"

struct backup__change {
    struct buf path;
    struct fs_path_change found; /* without its path */
};

/* Fills `changes` with struct backup__change in the order of a scan. `flags` are those of kv/proto/changes.h. Returns 0
 * or an error, which does not make the command fail. It gives up after `most` changes. */
int backup__changes_fetch(struct backup_cmd *cmd, const struct backup__tree trees[2], struct buf *start, uint32_t flags,
                          uint64_t most, struct buf *changes);
void backup__changes_free(struct buf *changes);

struct backup__selector {
    bool all_volumes; /* also those that have not changed */
    bool whole_links; /* A file must be selected under all of its names or none. */
    bool any_number;  /* Even many changes cost the caller less than a whole scan. */
    /* Returns whether a change is wanted, and may clear its `below`. NULL takes all. */
    bool (*wants)(void *ctx, struct fs_path_change *change);
    void *ctx;
};

/* Restricts both trees to their differences. `picks` also gets the directories that lead there, and the caller frees it
 * with backup__picks_free(). Returns false if it leaves them whole. */
bool backup__select_changes(struct backup_cmd *cmd, struct backup__tree trees[2], struct buf *start,
                            const struct backup__selector *selector, struct buf *picks);

#endif
