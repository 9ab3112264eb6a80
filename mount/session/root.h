/* root.h - the directory that a sub-directory mount or the mount of a snapshot shows.
 *
 * The kernel always calls the root of a mount node 1. That number is replaced as requests arrive and restored in
 * notifications, so the rest of mount/ and the cache see only real inode numbers. */
#ifndef QFS_MOUNT_ROOT_H
#define QFS_MOUNT_ROOT_H

#include "mount/mount.h"
#include "mount/request.h"

struct mount_root {
    uint64_t ino;     /* 0 until the cluster has answered */
    const char *path; /* NULL if the whole current tree is mounted */
    struct mount_route route, remaining;
    bool searching;
    int logged_error;
    struct kv_call call, hold; /* `hold` has a callback while it is in flight. */
    struct list waiters;
};

static inline uint64_t mount__kernel_id(const struct mount_root *root, uint64_t ino)
{
    return ino == root->ino ? FUSE_ROOT_ID : ino;
}

/* Returns the st_ino of an inode. Backup programs recognize an unchanged file by it, so the mount of a snapshot leaves
 * out the tag. */
static inline uint64_t mount__shown_inode(const struct mount_root *root, uint64_t ino)
{
    return fs_tag_of(root->ino) ? fs_untagged(ino) : ino;
}

void mount__root_init(struct mount *m, const struct mount_options *o);
/* Keeps the schedule from deleting the mounted snapshot, if there is one, until the session ends. */
void mount__root_keep_snapshot(struct mount *m);
/* Starts to look for the directory, unless it is known or a search is running. */
void mount__root_find(struct mount *m);
/* Returns true if the request has been parked because the directory is not known yet. It is then sent or failed later.
 */
bool mount__root_hold(struct request *r);
/* Rewrites a request as it was read from the kernel. */
void mount__root_translate(const struct mount_root *root, void *request, size_t size);
void mount__root_free(struct mount *m);

#endif
