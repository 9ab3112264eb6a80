/* refusals.h - refuses a change without a log entry while the logs are full, so that retries do not use them up.
 *
 * A client marks every repetition of a call. An unmarked call that the leader does not propose therefore exists nowhere
 * else, and a client that receives its refusal never sends it again.
 *
 * The reply can be lost, so the leader *owes* the log the refusal until the client's floor has passed it. It proposes
 * what it owes before any other change of that connection. A repetition thus cannot run after a later change.
 *
 * A change that waits for a lease keeps the floor below later refusals, and the changes after it wait until every
 * earlier number is in the log. The debt must therefore outlive its connection and its leader. A client repeats its
 * unanswered changes in order, so a new connection owes a refusal for each number that the client skips. */
#ifndef QFS_KV_SERVER_REFUSALS_H
#define QFS_KV_SERVER_REFUSALS_H

#include "kv/proto/wire.h"

struct kv__conn;

/* Returns true if the caller is to reply with `err` at once. Otherwise the refusal must go through the log. */
bool kv__refusals_defer(struct kv__conn *c, const struct kv__call *call, int err);
/* Takes over the refusals that an earlier connection owed for the numbers before `call`. Call it for every call. */
void kv__refusals_inherit(struct kv__conn *c, const struct kv__call *call);
/* Proposes the refusals that the client may not have received when it sent `call`. */
void kv__refusals_propose(struct kv__conn *c, const struct kv__call *call);
/* Forgets the refusals of a connection that can propose nothing more. */
void kv__refusals_forget(struct kv__conn *c);

#endif
