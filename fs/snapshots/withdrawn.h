/* withdrawn.h (public) - keeps a snapshot from granting a permission that has been withdrawn since.
 *
 * A user who closes a file with chmod can neither see nor delete the scheduled snapshots that have it. Besides the
 * permissions of its moment, which the kernel checks, an inode of a snapshot therefore needs the present ones of:
 *
 *  - the same inode, and the directories that lead to it now;
 *  - the inode of the same type that has taken its name, as after an editor has saved the file;
 *  - the file that has replaced it by rename, wherever the two have moved (heirs.h).
 *
 * The directories above it in the snapshot need the right to search in the same way. An inode that is gone, or
 * that has lost the name again, counts with its last permissions (last_rights.h).
 *
 * An inode is no obstacle to its owner, who could change the mode. Other users can move or replace a file in a shared
 * directory, so a new place or a namesake is no obstacle to the owner of the snapshot's inode. */
#ifndef QFS_FS_WITHDRAWN_H
#define QFS_FS_WITHDRAWN_H

#include "fs/snapshots/narrowed.h"

#define FS_WITHDRAWN_NAMES 16U /* One of the first so many names of a file must be open. */
/* No user has this id. A process with it also stands for each user and group that the last ACL of the inode names. */
#define FS_ANY_USER UINT32_MAX

struct fs_old_access {
    uint64_t ino;         /* without its tag */
    uint32_t snapshot;    /* its id */
    uint64_t root;        /* The caller's mount shows this directory, so those above it do not count. */
    unsigned rights;      /* bits of S_IRWXO */
    struct slice process; /* as for fs_may_see_path() */
    /* A snapshot cannot find a name by its inode. These are the entries that lead to it, from the bottom up and as far
     * as the caller knows them: each is a u64 directory and a text16. */
    struct slice entries;
    const struct fs *latest; /* stands for the present tree, unless it is NULL */
    uint64_t only_volume;    /* If this is set, the kernel has checked only the part of the path in that volume. */
    /* If this is set, nothing is judged, and it gets each present inode that a verdict can depend on. */
    void (*visit)(void *ctx, uint64_t ino, bool is_directory);
    void *ctx;
};

/* Sets *obstacle to 0 if the access is still permitted, and otherwise to the fs_user() of an inode that forbids it. A
 * search of tens of thousands of steps counts as forbidden by root. Fails with ESTALE if a file has lost its name and
 * the caller does not know it. */
int fs_find_withdrawal(const struct fs *fs, const struct fs *past, const struct fs_old_access *access,
                       uint64_t *obstacle);

/* The permissions with which a copy at the inode's path gives nobody an access that has been withdrawn. They assume
 * that the missing directories above it are restored in the same way. */
struct fs_narrowing {
    struct fs_rights rights;
    bool differs;       /* from the permissions in the snapshot */
    bool has_left_path; /* Otherwise the inode is still there, and needs no such copy. */
    unsigned steps;     /* a measure of the work */
};
/* It uses only the inode, the snapshot and the entries of `access`, and fails like fs_find_withdrawal(). */
int fs_narrow(const struct fs *fs, const struct fs *past, const struct fs_old_access *access, struct fs_narrowing *out);

#endif
