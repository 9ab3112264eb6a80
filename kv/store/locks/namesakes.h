/* namesakes.h - makes a lock wait for the delegations of other files that have had its path. From LEVEL_0_11.
 *
 * A mount commits the stores to mappings under a released lock only when it returns the delegation. If the lock file
 * is removed, replaced or renamed in the meantime, the next program locks another inode. The store therefore records
 * a hash of every path that a file has while it is delegated, and a request for any file with such a path recalls the
 * delegation. A read delegation is recalled only by an exclusive request. */
#ifndef QFS_KV_STORE_NAMESAKES_H
#define QFS_KV_STORE_NAMESAKES_H

#include "kv/lock/rows.h"
#include "kv/store/store.h"

/* Records the file's paths for the session's delegation, and returns whether one is new. Save the table afterwards. */
bool kv__namesakes_record(struct kv__store *st, uint64_t ino, uint64_t session);
/* Records the paths that a successful operation has given to delegated files. */
void kv__namesakes_after(struct kv__store *st, const struct kv_op *op, const struct kv_reply *reply);
/* Adjusts the file's rows to a table that is being saved. */
void kv__namesakes_update(struct omap *map, uint64_t ino, const struct lock_table *table);
/* Appends the u64 inode and the u64 session of each delegation that must end before the current session's operation
 * takes a lock. */
void kv__namesakes_find(const struct kv__store *st, const struct kv_op *op, struct buf *found);
/* Returns whether an exclusive request would find any. A mount that had the file's table would not wait for them. */
bool kv__namesakes_exist(const struct kv__store *st, uint64_t ino);

#endif
