/* rehearsal.h - lets the leader find out what a change would return, without applying it. */
#ifndef QFS_KV_STORE_REHEARSAL_H
#define QFS_KV_STORE_REHEARSAL_H

#include "kv/store/store.h"

/* Executes a session's change of files, keys or volumes on the current state, and rolls it back. Returns its error, or
 * 0. Leases are ignored, and a comparison that needs the log counts as true. It must not run within a batch. */
int kv__rehearse(struct kv__store *st, uint64_t session, const struct kv_op *op);

#endif
