/* survivors.h - finds the files that undelete can link instead of copying, because another of their names is left.
 *
 * A survivor is the file itself, or the copy that an earlier undelete has put under one of its names. It must have the
 * contents and the permissions that the snapshot shows. Nothing lists the names that a file had in a snapshot, so the
 * search walks the tree to be restored, and then ever more of the snapshot around it, until it has seen them all. */
#ifndef QFS_BACKUP_SURVIVORS_H
#define QFS_BACKUP_SURVIVORS_H

#include "admin/backup/undelete/merge.h"

/* The caller sets `walk` and zeroes the rest. */
struct backup__survivors {
    /* Walks the directory that lies `up` levels above the top in the snapshot, without the part that the previous call
     * has covered. It calls the functions below. Returns false if no larger directory is worth a walk. */
    bool (*walk)(struct backup__survivors *s, unsigned up);
    struct omap *files;
    uint64_t open;    /* files without a survivor that have unseen names */
    uint64_t lost;    /* all files without a survivor */
    uint64_t visited; /* entries outside the top */
    unsigned up;
    bool ended;
};

/* Continues where an earlier call has stopped. */
void backup__survivors_search(struct backup__survivors *s, bool only_top);
/* Returns false if the file has no survivor, and otherwise what the walk has stored. */
bool backup__survivor_of(const struct backup__survivors *s, uint64_t ino, struct slice *out);
void backup__survivors_free(struct backup__survivors *s);

/* Takes an entry of the walk; `names` is 1 for a directory. Returns whether it is a file that still needs a survivor.
 */
bool backup__survivors_visit(struct backup__survivors *s, uint64_t ino, uint64_t names);
/* Returns whether a file that needs a survivor may be linked although it has none of its former names. It may not if it
 * has only moved away with the whole tree, because the restored tree must be independent of that one. */
bool backup__survivors_accept_renamed(const struct backup__survivors *s, uint64_t ino, uint64_t names_now);
/* Stores how to reach the survivor of a file. */
void backup__survivors_add(struct backup__survivors *s, uint64_t ino, struct slice where);
bool backup__survivors_go_on(const struct backup__survivors *s);

/* Returns whether a present file is a survivor, provided that its contents are the same. Of the attributes, this needs
 * only the number, size, mtime and flags. */
bool backup__may_survive(const struct fs_attr *past, struct backup__guard past_guard, const struct fs_attr *present,
                         struct backup__guard present_guard);

#endif
