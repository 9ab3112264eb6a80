/* repack.h - the leader's part of `quorumfs compression rewrite` (kv/proto/repack.h). */
#ifndef QFS_KV_SERVER_REPACK_H
#define QFS_KV_SERVER_REPACK_H

#include "kv/server/server.h"

/* Gets the query back. `reply` is NULL if this node has lost the leadership. */
typedef void kv__repack_done_fn(struct kv__query *q, const struct kv_reply *reply);

/* Runs a REPACK_STEP, which stays in `steps` until all of its rewrites have ended. */
void kv__repack_start(struct list *steps, struct kv__query *q, kv__repack_done_fn *done);
/* Called when a REPACK that was proposed for the query with this `order` has been applied or abandoned. */
void kv__repack_finished(struct list *steps, uint64_t order);
/* Call it after the node has stopped, and before the queries are freed. */
void kv__repack_free(struct list *steps);

#endif
