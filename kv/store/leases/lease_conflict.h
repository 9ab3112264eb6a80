/* lease_conflict.h - decides whether an operation must wait for a lease of another session. */
#ifndef QFS_KV_LEASE_CONFLICT_H
#define QFS_KV_LEASE_CONFLICT_H

#include "kv/store/leases/lease_table.h"
#include "kv/store/store.h"

/* Whether KV_LEASE_NAME on this inode means that its holder runs the file as a program (mount/cache/programs.h). */
bool kv__may_run(const struct kv__store *st, const struct fs_attr *attr);
/* Such a lease is not returned, so its conflict has the same `level` and `keep`. */
static inline bool kv__is_program(const struct kv__conflict *conflict) { return conflict->level == conflict->keep; }

/* Whether any lease conflicts with `op` of `session`. Reports each one unless `report` is NULL. An adoption
 * counts as a conflict too, but is not reported (kv/store/space/protection.h). */
bool kv__conflicts(const struct kv__store *st, uint64_t session, const struct kv_op *op, kv__conflict_fn *report,
                   void *ctx);

/* Whether change `seq` must wait because an earlier change of its session is waiting. */
bool kv__behind_barrier(const struct kv__store *st, const struct kv__session *session, uint64_t seq);

/* Whether change `seq` of the current session must be proposed again later. This keeps the changes of a session in
 * order. A lease holder is never blocked: its change fails with QE_LEASED, so that its other changes can proceed. The
 * same holds for a change with KV_ENTRIES_RETRIES. */
bool kv__lease_blocks(struct kv__store *st, uint64_t seq, const struct kv_op *op);

#endif
