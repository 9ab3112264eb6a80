/* propose.h - takes changes through the log, and replies to their callers. */
#ifndef QFS_KV_SERVER_PROPOSE_H
#define QFS_KV_SERVER_PROPOSE_H

#include "kv/store/txn.h"

struct kv__conn;
struct kv__query;

/* ---- for the features (batches.c) ---- */

/* `bytes` encode `op`. `cas` may be NULL, and passes to the callee. It decides what applying cannot (cas.c,
 * txn_leader.c). A refusal needs it too, because an earlier attempt with the same number may have been executed. */
void kv__propose(struct kv_server *s, struct kv__conn *c, const struct kv__call *call, const struct kv_op *op,
                 struct slice bytes, struct kv__query *cas);
void kv__propose_refusal(struct kv_server *s, struct kv__conn *c, const struct kv__call *call, enum kv_code code,
                         int err, struct kv__query *cas);
/* Proposes a change that has no session and gets no reply. */
void kv__propose_own(struct kv_server *s, const struct kv_op *op);
/* The same with a number by which its feature recognizes it when it ends. */
void kv__propose_tagged(struct kv_server *s, const struct kv_op *op, uint64_t tag);
/* Returns the comparison for which all other changes wait, or NULL. */
const struct kv__query *kv__propose_alone(const struct kv_server *s);
/* Ends that wait, if it is for `q`. */
void kv__propose_yield(struct kv__query *q);
bool kv__propose_has_queue(const struct kv_server *s);
/* Returns whether any batch is being relayed or replicated. */
bool kv__propose_in_flight(const struct kv_server *s);
/* Sums a measure over the changes that have been admitted but not applied. */
typedef uint64_t kv__measure_fn(const struct fs *fs, const struct kv_op *op);
uint64_t kv__propose_sum(const struct kv_server *s, kv__measure_fn *measure);

/* Estimates what the changes in flight will add to the map. */
uint64_t kv__propose_growth(const struct kv_server *s);

/* ---- for server.c (propose.c) ---- */

void kv__propose_init(struct kv_server *s);
void kv__propose_free(struct kv_server *s);
void kv__propose_tick(struct kv_server *s);
void kv__propose_flush(struct kv_server *s);
void kv__propose_apply(struct kv_server *s, uint64_t index, uint64_t term, struct slice entry);
void kv__propose_outcome(void *arg, uint32_t pos, enum kv__outcome what, enum kv_code code,
                         const struct kv_reply *reply);
/* Redirects all waiting callers after leadership was lost. */
void kv__propose_orphan(struct kv_server *s);
/* Drops all batches without replies, when the node is gone. */
void kv__propose_drop_all(struct kv_server *s);

#endif
