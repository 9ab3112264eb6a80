/* bulk.h - holds large changes back while their data is relayed to the followers (raft/node/relay.h).
 *
 * An entry commits only after all entries before it, so a large change gets its place in the log when its data has
 * arrived. Small changes of other clients pass it meanwhile. The changes of one connection keep their order. */
#ifndef QFS_KV_BULK_H
#define QFS_KV_BULK_H

#include "base/base.h"

struct kv_server;
struct kv__conn;

struct kv__bulk {
    struct list batches;      /* of struct kv__pending, oldest first */
    uint64_t added, released; /* changes */
};

/* Returns the list of batches that takes a change of this size: the bulk batches or the server's queue. The caller must
 * add the change to it. `c` is NULL for the leader's own changes. */
struct list *kv__bulk_route(struct kv_server *s, struct kv__conn *c, size_t bytes, bool staged);
bool kv__bulk_holds(const struct kv_server *s, const struct kv__conn *c);
/* Moves batches whose transfer has ended to the server's queue. After the end of a term, that is all of them. */
void kv__bulk_release(struct kv_server *s);
/* Starts the next transfers, and replies to the clients whose stages have arrived. */
void kv__bulk_start(struct kv_server *s);

#endif
