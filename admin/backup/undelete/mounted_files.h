/* mounted_files.h - what undelete does with single files in a mount. The functions return 0 or a negative errno. */
#ifndef QFS_BACKUP_MOUNTED_FILES_H
#define QFS_BACKUP_MOUNTED_FILES_H

#include <sys/types.h>

#include "admin/backup/undelete/merge.h"

struct stat;

/* stat(2) shows no version, so the ctime stands for it: every change of the contents also changes that. */
struct fs_attr mounted__attributes_of(const struct stat *st);

/* The descriptor may have been opened with O_PATH. These return zero if there is no such object. */
struct backup__guard mounted__guard_of(int fd);
struct backup__guard mounted__guard_at(const char *path);

/* Returns whether this directory of a snapshot is a volume whose files the snapshot omits. One with --no-snapshots
 * counts entries, but lists none. */
bool mounted__is_omitted(int dir, const char *name, const struct stat *st);
/* As fgetxattr(2), but the file may have been opened with O_PATH. */
ssize_t mounted__get_xattr(int fd, const char *name, void *value, size_t size);

/* Gives the open file a further name. */
int mounted__link(int fd, int dir, const char *name);
/* Encodes a file's number and path for mounted__link_from(). */
void mounted__put_place(struct buf *out, uint64_t ino, const char *path);
/* Gives that file a further name. It fails if the path leads to another file by now, which another user can cause. */
bool mounted__link_from(struct slice place, int dir, const char *name);
/* Fills an empty file. The data is shared with the snapshot, unless the target is in another filesystem. */
int mounted__copy_contents(int from, int to, off_t size);
/* Compares two regular files of this size, which may have been opened with O_PATH. It reads no holes that both have. */
bool mounted__same_contents(int a, int b, off_t size);
/* Reads a regular file, and returns whether that fails for lost data. */
bool mounted__is_unreadable(int dir, const char *name, struct backup_check *check);

#endif
