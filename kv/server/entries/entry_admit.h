/* entry_admit.h - what only the leader can decide about an ENTRY_CHANGE. The functions ignore other operations. */
#ifndef QFS_KV_SERVER_ENTRY_ADMIT_H
#define QFS_KV_SERVER_ENTRY_ADMIT_H

#include "kv/server/server.h"

/* Takes a change that lacks space. If it fits into the reserve, this encodes it with KV_ENTRIES_RESERVE into `out`. */
bool kv__entries_to_reserve(const struct kv_server *s, const struct kv_op *op, struct buf *out);
/* Returns whether the mounts should release the files that changes in the reserve have replaced. */
bool kv__entries_need_releases(const struct kv_server *s, const struct kv_op *op);
/* Returns whether KV_ENTRIES_COMPARES refuses the change. It reads no disk, so a value that is not cached may be equal.
 */
bool kv__entries_may_be_equal(const struct kv_server *s, uint64_t session, const struct kv_op *op);

#endif
