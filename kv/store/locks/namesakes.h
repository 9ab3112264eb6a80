/* namesakes.h - makes a lock wait for the delegations of earlier files with the same path. From LEVEL_0_11.
 *
 * A mount commits the stores to mappings under a released lock only when it returns the delegation. If the lock file
 * is removed, replaced or renamed in the meantime, the next program locks another inode. A delegation therefore has
 * the hash of its file's path as its owner, and a request for any file with that path recalls it. */
#ifndef QFS_KV_STORE_NAMESAKES_H
#define QFS_KV_STORE_NAMESAKES_H

#include "kv/lock/rows.h"
#include "kv/store/store.h"

/* Returns the hash of the file's first path, or 0 if it has none or the level is too low. */
uint64_t kv__lock_path_hash(const struct kv__store *st, uint64_t ino);
/* Appends the u64 inodes of the delegations that must end before the current session's operation takes a lock. */
void kv__namesakes_find(const struct kv__store *st, const struct kv_op *op, struct buf *inos);

#endif
