/* mounted.h - finds the versions of a path in a mount's .snapshots, for a user who has no identity.
 *
 * Only ordinary system calls are used, so the kernel decides what the user may see. */
#ifndef QFS_CLI_BACKUP_MOUNTED_H
#define QFS_CLI_BACKUP_MOUNTED_H

#include <limits.h>
#include <sys/stat.h>

#include "fs/fs.h"

struct mounted_version {
    char snapshot[FS_NAME_MAX + 1];
    char path[PATH_MAX]; /* within the snapshot, where a directory above it may have had another name */
    size_t unchanged;    /* the number of bytes at its end that lie below all such directories */
    uint64_t order;
    int64_t taken_s; /* 0 if the leader is too old to say */
    struct stat st;
};

struct mounted_versions {
    char list[PATH_MAX];        /* the directory .snapshots */
    char path[PATH_MAX];        /* within a snapshot: "/a/b" or "" */
    char current[PATH_MAX];     /* the same on this machine, outside .snapshots */
    char from[FS_NAME_MAX + 1]; /* the snapshot through which the given path leads, or "" */
    struct mounted_version *v;  /* those that the user may read, newest first; the caller frees it */
    size_t count, snapshots;
    bool denied; /* Some snapshot has not let the user look. */
};

/* `path` is absolute and has no symbolic links before its last name. Returns -EXDEV if it is in no mount, and
 * -EOPNOTSUPP if its mount has no .snapshots. */
int mounted_versions_find(const char *path, struct mounted_versions *out);
/* Returns the version in that snapshot, or NULL. */
const struct mounted_version *mounted_versions_named(const struct mounted_versions *all, const char *snapshot);
/* Returns the version's path on this machine, which the caller frees. */
char *mounted_version_path(const struct mounted_versions *all, const struct mounted_version *version);
/* Counts the entries below the directory `older` that `newer` lacks. Each entry takes one from *budget. */
uint64_t mounted_versions_missing(const char *older, const char *newer, uint64_t *budget);

#endif
