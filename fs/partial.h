/* partial.h - partial copies of a filesystem. Included by fs.h.
 *
 * A mount copies the rows of the inodes that it has leased into a map of its own and runs the ordinary operations on
 * that map. The copy holds attributes, extended attributes, symlink targets and directory entries, but no extents. A
 * missing row looks like an absent object, so the caller must know that every inode an operation needs is present. */
#ifndef QFS_FS_PARTIAL_H
#define QFS_FS_PARTIAL_H

#include "base/base.h"

struct fs;
struct fs_attr;

/* ---- on the complete filesystem ---- */

/* Appends the attributes, symlink target and extended attributes of an existing inode. */
void fs_export_inode(const struct fs *fs, uint64_t ino, struct buf *out);
/* Appends one entry, or the fact that it is absent. */
void fs_export_entry(const struct fs *fs, uint64_t dir, struct slice name, struct buf *out);
/* Takes `count` inode numbers for later use as fs_ctx.ino. Returns the first one, or 0 if the counters are damaged. */
uint64_t fs_reserve_inos(struct fs *fs, uint64_t count);

/* ---- on a copy ---- */

/* Prepares an empty map. Files that are unlinked while open stay alive on behalf of `session`. */
void fs_partial_init(struct fs *fs, uint64_t session);
/* Both return false if the bytes are malformed. The caller must then forget the inode. */
bool fs_import_inode(struct fs *fs, uint64_t ino, struct slice exported);
bool fs_import_entries(struct fs *fs, uint64_t dir, struct slice exported);
/* Removes every row of the inode except its entries. */
void fs_forget(struct fs *fs, uint64_t ino);
/* Removes the entries from `first` to `last` inclusive. An empty name leaves that end open. */
void fs_forget_entries(struct fs *fs, uint64_t dir, struct slice first, struct slice last);
/* The last name of exported entries. It is empty if there is none or the bytes are malformed. */
struct slice fs_last_exported(struct slice exported);

/* ---- on either ---- */

/* Appends up to `count` entries of a directory, from the name `first` on. Returns whether no entry follows them. */
bool fs_export_entries(const struct fs *fs, uint64_t dir, struct slice first, uint64_t count, struct buf *out);
/* The inode that a name refers to, without reading that inode; 0 if there is none. `type` may be NULL. */
uint64_t fs_child(const struct fs *fs, uint64_t dir, struct slice name, uint32_t *type);
/* Like fs_readdir(), but only the inode number and the file type are set in each `attr`. */
int fs_entries(const struct fs *fs, uint64_t dir, struct slice after,
               bool (*emit)(void *ctx, struct slice name, const struct fs_attr *attr), void *ctx);
/* The total size of the names and values of an inode's extended attributes. */
uint64_t fs_xattr_bytes(const struct fs *fs, uint64_t ino);
/* The parent of a directory that fs_delete() would prune after at most `deletions` deletions, or else 0. */
uint64_t fs_prunable(const struct fs *fs, uint64_t dir, uint64_t deletions);

#endif
