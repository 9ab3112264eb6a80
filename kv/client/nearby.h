/* nearby.h - reads file data from the nearest node instead of the leader. Private to kv/client.
 *
 * nearby.c keeps a connection to each candidate node and chooses one. nearby_read.c routes the calls. A call that a
 * node declines or does not answer returns to the client's queue unchanged, so the leader has the last word. */
#ifndef QFS_KV_NEARBY_H
#define QFS_KV_NEARBY_H

#include "kv/proto/wire.h"

struct kv__ccall;

/* The connection to one member. */
struct kv__source {
    struct kv_client *client;
    struct raft_member member; /* id 0: the slot is free */
    struct conn *conn;
    bool ready, local;
    uint64_t rank;      /* Random, so that clients spread over the followers. */
    struct list flight; /* calls, oldest first */
    struct timer deadline;
    uint64_t moved; /* conn->moved when the deadline was set */
    uint64_t retry_at, hang_pause;
};

struct kv__nearby {
    struct kv__source *sources; /* RAFT_PEERS_MAX of them, or NULL if all reads go to the leader */
    uint32_t small_bytes;
    uint64_t leader;
    bool leader_is_local;
    struct kv_read_stats stats;
};

/* ---- nearby.c ---- */

/* Takes note of the leader's greeting. */
void kv__nearby_members(struct kv_client *c, const struct kv__ack *ack);
/* Returns the node that should serve the next read, or NULL for the leader. */
struct kv__source *kv__nearby_choose(struct kv_client *c);
/* Sends `op` in place of the call's own operation. Returns false if the connection cannot take it. */
bool kv__nearby_send(struct kv__source *source, struct kv__ccall *q, const struct kv_op *op);
bool kv__nearby_busy(const struct kv_client *c);
/* Closes all connections and moves their calls to the client's queue. */
void kv__nearby_close(struct kv_client *c);

/* ---- nearby_read.c ---- */

/* Looks at a new call, and may change its operation. Returns true if it has gone to a node other than the leader. */
bool kv__nearby_route(struct kv_client *c, struct kv__ccall *q, const struct kv_op *op);
/* Looks at a reply from the leader. Returns true if the call continues. */
bool kv__nearby_leader_replied(struct kv_client *c, struct kv__ccall *q, const struct kv_reply *reply);
/* Completes the call with the source's reply, or queues it for the leader if the reply is an error. */
void kv__nearby_source_replied(struct kv__source *source, struct kv__ccall *q, const struct kv_reply *reply);

#endif
