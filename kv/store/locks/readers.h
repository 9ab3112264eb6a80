/* readers.h - read delegations in the store's table of a file. From LEVEL_0_10; kv/lock/reading.h has the mount's side.
 *
 * The records of a session's scope take the place of all its other records. No exclusive lock or waiter ever overlaps
 * a scope. The mount's shared locks therefore block nobody, and neither the queue nor the deadlock search needs them.
 */
#ifndef QFS_KV_STORE_READERS_H
#define QFS_KV_STORE_READERS_H

#include "kv/lock/table.h"

/* Grants a read delegation for the `wanted` ranges and for the session's locks, and appends those locks and the scope
 * to `out`. Returns false, without effect, if somebody writes there or waits. */
bool kv__readers_delegate(struct lock_table *table, uint64_t session, const struct lock_table *wanted,
                          struct lock_table *out);
bool kv__readers_include(const struct lock_table *table, uint64_t session);
/* Returns whether the session's read delegation has allowed it to grant all these locks. */
bool kv__readers_allow(const struct lock_table *table, uint64_t session, const struct lock_table *locks);
/* Returns whether the record is part of a scope that must be returned before the request can be decided. */
bool kv__readers_obstruct(const struct kv_lock *record, const struct kv_lock *request);

#endif
