/* path.h (public) - splits, normalizes and looks up the paths of a cluster, for clients. */
#ifndef QFS_KV_PATH_H
#define QFS_KV_PATH_H

#include "kv/waiter.h"

/* The directory that lists the snapshots at the root of a mount, unless a real entry has this name. */
#define KV_SNAPSHOTS_NAME ".snapshots"
/* Followed by a snapshot's tag as a decimal number from 1, this names an attribute of that directory. Its value is the
 * snapshot's u64 id and u64 time. */
#define KV_SNAPSHOT_AGE_XATTR "user.quorumfs.snapshot."

/* Removes the first component from a path and returns it. It is empty if the path starts with a slash. */
struct slice kv_path_next(struct slice *path);
/* Removes the last component from a normalized path and returns it. */
struct slice kv_path_last(struct slice *path);
/* Returns whether `path` is `dir` or lies below it. Both are normalized. */
bool kv_path_contains(struct slice dir, struct slice path);
/* Stores the path in the form of a key, "a/b", without empty and "." components. Returns false if it has a "..". */
bool kv_path_normalize(const char *path, struct buf *out);

enum kv_path_mode {
    KV_PATH_FIND,
    KV_PATH_CREATE, /* A missing directory is created with mode 0755 and the owner of its parent. */
};
/* Follows a path from the directory *at, and stores there the last object that it has reached. It does not follow
 * symbolic links. */
int kv_path_walk(struct kv_waiter waiter, struct slice path, enum kv_path_mode mode, struct fs_attr *at);

#endif
