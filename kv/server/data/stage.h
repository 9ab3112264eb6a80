/* stage.h - large changes whose bytes reach the leader through the node on the client's machine (node_stage()).
 *
 *     client --STAGE(op)--> its own node ==pieces==> other followers ==> leader
 *            <--STAGE_RESP(id)--         <------------ acknowledgement ---'
 *     client --STAGED_CALL(id)-----------------------------------------> leader
 *
 * The leader treats a STAGED_CALL like a CALL with the staged bytes, so the call has the same authorization and the
 * same place in its session. The stage is laid out as a batch of that one change. Until the leader writes the headers,
 * their place holds the session and identity that may use the stage. */
#ifndef QFS_KV_STAGE_H
#define QFS_KV_STAGE_H

#include "kv/proto/wire.h"

#define KV_STAGE_HEAD (KV_BATCH_HEAD + KV_RECORD_HEAD)

struct kv_server;
struct kv__conn;
struct kv__pending;

void kv__stage_init(struct kv_server *s);
void kv__stage_free(struct kv_server *s);

/* ---- on the client's machine ---- */
void kv__stage_request(struct kv__conn *c, struct slice payload);
/* Replies to the requests whose stages have arrived or failed. */
void kv__stage_reply(struct kv_server *s);
void kv__stage_forget(struct kv__conn *c);

/* ---- on the leader ---- */
/* Finds the operation of a STAGED_CALL. Returns false if this node has no such stage for this client. `op` is valid
 * until kv__stage_release(). */
bool kv__stage_claim(struct kv__conn *c, const struct kv__call *call, uint64_t stage, struct slice *op);
/* Whether the record has the bytes of the claimed stage, and not a copy or a refusal. */
bool kv__stage_matches(const struct kv_server *s, const struct kv__record *record);
/* Starts to relay the claimed stage to the followers that lack it. Returns true if there is nothing to wait for. */
bool kv__stage_relay(struct kv_server *s);
/* Makes the claimed stage the batch of `p`, which must be empty. */
void kv__stage_adopt(struct kv_server *s, struct kv__pending *p, const struct kv__record *record);
void kv__stage_release(struct kv_server *s);

#endif
