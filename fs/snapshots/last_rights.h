/* last_rights.h - the permissions that an inode had when it lost a name. From LEVEL_0_14.
 *
 * Present permissions also close the snapshots (withdrawn.h). These records stand in for them once the inode is gone,
 * or has left a name that a snapshot has for another inode. A record is kept only if the inode's permissions or its
 * directory differ from those in a snapshot, or if it is a renamed directory or an heir. It goes with the last snapshot
 * that it can apply to.
 *
 * The records are saved rows (history.h) of a kind that no view shows. Each key has one row, with the id of the newest
 * snapshot at its last change.
 *
 *   key                value
 *   b | ino | "."      the record of that inode; a directory that another record names has one in advance
 *   b | dir | ".."     for a renamed directory, a record for each one whose path it has had, which is in its `dir`
 *   b | ino | "+"      see heirs.h
 *   b | dir | name     the records of the inodes that have left this entry, or an entry with the same path
 *
 * A record is u32 snapshot; u64 oldest, dir, ino; u32 mode, uid, gid; and the text16 access ACL. */
#ifndef QFS_FS_LAST_RIGHTS_H
#define QFS_FS_LAST_RIGHTS_H

#include "fs/fs.h"

struct saved_row;

struct fs_last_rights {
    uint32_t snapshot;   /* It applies to this snapshot and to the earlier ones. */
    uint64_t oldest;     /* the lowest inode number whose old versions it can close */
    uint64_t dir;        /* where the inode was last; 0 for a file that has stayed where the snapshots have it */
    struct fs_attr attr; /* only the number, the mode, the owner and the group */
    struct slice acl;
};

/* An inode that is about to lose the entry `name` of `dir`. */
struct fs_departure {
    uint64_t dir;
    struct slice name;
    uint64_t ino;
    uint64_t to; /* the directory to which it is renamed, or 0 if the name is removed */
};

/* Returns the inode's access ACL, which is empty if it has none. */
struct slice fs__acl_of(const struct fs *fs, const struct fs_attr *inode);

/* ---- keeping ---- */

/* Returns whether a snapshot can have something of this inode's volume. */
bool fs__last_rights_are_kept(const struct fs *fs, uint64_t ino);
/* Replaces the records of a key. Without any, it removes the row. */
void fs__last_rights_put(struct fs *fs, uint64_t id, struct slice name, struct slice records);
/* Call this before anything changes. */
void fs__last_rights_keep(struct fs *fs, struct fs_departure departure);
/* The same for an import that starts from the snapshot `base`, and may have changed the inode already. */
void fs__last_rights_keep_imported(struct fs *fs, uint32_t base, struct fs_departure departure);
/* Makes up for a deletion below LEVEL_0_14, if the row is the last entry that a snapshot has of a deleted inode. The
 * permissions in that snapshot then count as the last ones. */
void fs__last_rights_recall(struct fs *fs, const struct saved_row *row);

/* ---- reading; the results borrow from the map ---- */

bool fs__last_rights_of(const struct fs *fs, uint64_t ino, struct fs_last_rights *out);
/* Returns the records of an entry, for fs__last_rights_next(). */
struct reader fs__last_rights_at(const struct fs *fs, uint64_t dir, struct slice name);

/* ---- last_rights_row.c ---- */

void fs__last_rights_encode(const struct fs_last_rights *rights, struct buf *out);
bool fs__last_rights_next(struct reader *in, struct fs_last_rights *out);
/* Returns whether the record can apply to a snapshot that exists. */
bool fs__last_rights_apply(const struct fs *fs, const struct fs_last_rights *rights);
/* These two take the value of a row. */
bool fs__last_rights_are_needed(const struct fs *fs, struct slice row);
bool fs__last_rights_are_valid(struct slice row);

/* ---- standbys ---- */

struct fs_delta;
struct fs_record;
/* Fills a page of the style FS_DELTA_LAST_RIGHTS. Each of its records has the key of a row, and one of its records. */
void fs__last_rights_page(const struct fs *fs, struct fs_delta *delta, struct buf *records);
int fs__last_rights_import(struct fs *fs, const struct fs_record *record);

#endif
