/* heirs.h - a file that replaces another by rename inherits its old versions. From LEVEL_0_15.
 *
 * The versions form a *line*, whose newest member is its *heir*. The permissions of the heir close them all in the
 * snapshots (withdrawn.h). A line is a disjoint-set tree, so a rename writes three rows however long the line is. The
 * rows are records of last_rights.h without a mode, and go with the last snapshot that needs them.
 *
 *   key              value
 *   b | ino | "+"    `dir` is the member's parent in the tree, and `uid` is 1 if it has children. In the root, `dir` is
 *                    0 and `ino` is the heir; a second record can name the heir before it.
 *
 * A standby gets each member with its root in `dir`, and with its own number in `ino` if it is the heir in that copy.
 */
#ifndef QFS_FS_HEIRS_H
#define QFS_FS_HEIRS_H

#include "fs/snapshots/last_rights.h"

struct fs_heirs {
    uint64_t newest;
    uint64_t earlier; /* A standby learns of the newest one before that has arrived. */
};

/* Call this before the regular file `heir` replaces the last name of the regular file `replaced`. */
void fs__heirs_pass(struct fs *fs, uint64_t replaced, uint64_t heir);
/* Takes a regular file. Both results can be 0. */
struct fs_heirs fs__heirs_of(const struct fs *fs, uint64_t ino);
/* Returns the lowest inode number of the line whose heir this inode is, or UINT64_MAX. */
uint64_t fs__heirs_oldest(const struct fs *fs, const struct fs_attr *inode);

/* Returns whether a record with this name in its key is one of these. */
bool fs__heirs_have_record(struct slice name, const struct fs_last_rights *record);
/* Turns the record of `ino` into what a standby gets with the snapshot `target`. Returns false if it needs none. */
bool fs__heirs_export(const struct fs *fs, uint64_t ino, uint32_t target, struct fs_last_rights *record);
void fs__heirs_import(struct fs *fs, uint64_t ino, const struct fs_last_rights *record);

#endif
