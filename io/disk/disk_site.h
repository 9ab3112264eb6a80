/* disk_site.h - tells which filesystem a directory is on, and whether it may be the mount point of an absent disk. */
#ifndef QFS_IO_DISK_SITE_H
#define QFS_IO_DISK_SITE_H

#include "base/base.h"

struct libmnt_table;

/* Returns a number that is equal for open directories that share their free space. */
uint64_t io__filesystem_of(int dir);
/* Returns why no new store should be at `path`, which need not exist, or NULL. `data` is the filesystem of the data
 * directory. */
const char *io__site_doubt(const char *path, uint64_t data);

/* These two only read the tables. `id` is that of an entry of `mounts`, which has the format of /proc/self/mountinfo.
 */

/* Returns a number that is equal for mounts that share their free space, or 0 if the mount is not listed. */
uint64_t io__mount_space(struct libmnt_table *mounts, int id);
/* As io__site_doubt(), for a path on that mount that has no symbolic links. */
const char *io__mount_doubt(struct libmnt_table *mounts, struct libmnt_table *fstab, int id, const char *path);

#endif
