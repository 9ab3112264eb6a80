/* locks.h - the leader's part of file locking: long polls, and the eviction of silent mounts. */
#ifndef QFS_KV_SERVER_LOCKS_H
#define QFS_KV_SERVER_LOCKS_H

#include "kv/server/server.h"

/* Takes an executed KV_LOCK_POLL as a sign of life. Returns true if the query was parked; it is then executed again
 * when there is news, or at the next tick. */
bool kv__locks_park(struct kv__query *q, const struct kv_reply *reply);
/* Resumes the parked polls for which the applied entries have produced news. */
void kv__locks_wake(struct kv_server *s);
/* Fails an executed KV_LOCK_QUERY that a silent mount blocks, because only a request in the log can evict that mount.
 */
void kv__locks_review_query(const struct kv_server *s, struct kv_reply *reply);
/* Call it for each reply to a change. If a silent mount's lock has refused a KV_LOCK, the reply asks for a repetition
 * instead, and borrows from `data`, which the caller frees. */
void kv__locks_review_change(const struct kv__conn *c, enum kv_code code, struct kv_reply *reply, struct buf *data);
/* Returns whether the session would be evicted at once if somebody wanted one of its locks. */
bool kv__locks_is_silent(void *server, uint64_t session);
/* Returns for how long no leader will end the session without its consent. */
uint64_t kv__locks_promise_ns(void *server, uint64_t session);
/* Evicts the mounts that block others, with their locks or as in kv__orphans_find_replaced(), and
 * have been silent for KV_LOCK_SILENCE_S. */
void kv__locks_tick(struct kv_server *s);
/* Forgets all silences. Call it when leadership ends and before the server is freed. */
void kv__locks_reset(struct kv_server *s);

#endif
