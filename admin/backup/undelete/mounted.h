/* mounted.h (public) - undelete for a user who has no identity, from the directory .snapshots of a mount.
 *
 * Only ordinary system calls are used, so the kernel decides what the user may see and create. */
#ifndef QFS_BACKUP_MOUNTED_H
#define QFS_BACKUP_MOUNTED_H

#include <limits.h>
#include <sys/stat.h>

#include "admin/backup/undelete/choice.h"

struct mounted_version {
    char snapshot[FS_NAME_MAX + 1];
    char path[PATH_MAX]; /* within the snapshot, where a directory above it may have had another name */
    size_t unchanged;    /* the number of bytes at its end that lie below all such directories */
    size_t root; /* the number of bytes of all->path that lead to the volume if it is a volume's snapshot, or 0 */
    uint64_t order;
    int64_t taken_s; /* 0: unknown */
    struct stat st;
};

struct mounted_versions {
    /* The caller sets these fields and zeroes the rest. */
    char list[PATH_MAX];        /* the directory .snapshots */
    char path[PATH_MAX];        /* within a snapshot: "/a/b" or "" */
    char current[PATH_MAX];     /* the same on this machine, outside .snapshots */
    char from[FS_NAME_MAX + 1]; /* the snapshot through which the given path leads, or "" */

    struct backup_history history; /* of the versions that the user may read */
    struct mounted_version *v;     /* by age; the caller frees it */
    char own_list[PATH_MAX];       /* the directory .snapshots of a volume on the path, or "" */
    size_t snapshots;
    bool denied; /* Some snapshot has not let the user look. */
};

/* Returns -EOPNOTSUPP if the mount has no .snapshots. A path that leads through the .snapshots of a volume is replaced
 * by the present one, and sets `from`. */
int mounted_versions_find(struct mounted_versions *all);
/* Returns the age of the version in that snapshot, or all->history.count. It prefers the volume's. */
size_t mounted_versions_named(const struct mounted_versions *all, const char *snapshot);
/* Returns the version in a rival of that version's snapshot (kv/proto/volume_snapshots.h), or NULL. */
const struct mounted_version *mounted_versions_rival(struct mounted_versions *all, const struct mounted_version *own);
/* Returns the version's path on this machine, which the caller frees. */
char *mounted_version_path(const struct mounted_versions *all, const struct mounted_version *version);

/* Copies what is missing at the absolute path `target` from a version, as backup_undelete() does. An entry that is
 * denied causes a warning and does not stop it. */
int mounted_undelete(struct backup_cmd *cmd, const struct mounted_versions *all, const struct mounted_version *version,
                     const char *target);

#endif
