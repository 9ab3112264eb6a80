/* merge.h - the rules by which undelete adds entries to directories that exist already.
 *
 * A directory gets nothing if it belongs neither to its owner in the snapshot nor to the caller. Otherwise it keeps its
 * own permissions, and gets no entry that more users could read there than in the snapshot. The copier
 * (copier.h) and the copy through a mount (mounted.h) both report the directories above each entry.
 *
 * A user who restores another's directory becomes its owner, and marks it as a *stand-in*. That may be completed if its
 * owner could enter the original, so nobody gains access by forging the mark. */
#ifndef QFS_BACKUP_MERGE_H
#define QFS_BACKUP_MERGE_H

#include "admin/backup/cmd.h"

#define STAND_IN_XATTR "user.quorumfs.stand-in"

/* Who may use an object. An ACL counts as a group of its own, which has the permissions of the mask. */
struct backup__guard {
    uint32_t uid, mode; /* The mode 0 stands for no object. */
    uint64_t group;
    bool is_stand_in;
};
struct backup__guard backup__guard_of(uint32_t uid, uint32_t gid, uint32_t mode, struct slice acl);
bool backup__same_guard(struct backup__guard a, struct backup__guard b);

/* The caller sets the command and zeroes the rest. */
struct backup__merge {
    struct backup_cmd *cmd;
    struct buf levels;
    uint64_t refused;      /* directories */
    struct buf first_path; /* of such a directory, or else of an entry that more users could have read */
    uint32_t first_owner;
};

/* Descends into a directory, given as the snapshot has it and as it is now. Those above the parent of the top need
 * not correspond, so each is entered by itself, and the other is zero. */
void backup__merge_enter(struct backup__merge *m, struct backup__guard past, struct backup__guard present);
/* Enters the directory that gets the top of the copy. Unless that is `in_place`, the caller has chosen the directory,
 * which may then belong to another user, provided that the top does not become more visible there. */
void backup__merge_enter_parent(struct backup__merge *m, struct backup__guard past, struct backup__guard present,
                                bool in_place);
void backup__merge_leave(struct backup__merge *m);
/* Returns whether the innermost directory may get an entry, whose path is given for messages. */
bool backup__merge_may_fill(struct backup__merge *m, const char *path);
/* The same, for an entry that is about to be created. */
bool backup__merge_admits(struct backup__merge *m, const char *path, struct backup__guard entry);
/* Frees the state, and makes the command fail if an entry has not been admitted. */
void backup__merge_finish(struct backup__merge *m);
/* Warns that so many entries have been restored with narrowed permissions (fs/snapshots/narrowed.h). */
void backup__mention_narrowed(struct backup_cmd *cmd, uint64_t count);

#endif
