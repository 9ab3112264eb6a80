/* handover.h - lets a new mount process end or continue the session of the previous one. */
#ifndef QFS_KV_HANDOVER_H
#define QFS_KV_HANDOVER_H

#include "kv/kv.h"

/* ---- the session (client/client_handover.c) ---- */

struct kv_position {
    uint64_t session, next_seq;
    uint64_t level; /* enum format_level */
};

/* Stores the id of each session in *id before any change is sent in it. */
void kv_client_publish_session(struct kv_client *c, uint64_t *id);
/* Returns false unless a session is open and all of its changes have been answered. */
bool kv_client_position(const struct kv_client *c, struct kv_position *out);

/* Sets the number of restarts that the mount reports to the leader. */
void kv_client_report_restarts(struct kv_client *c, uint32_t restarts);

/* The next two functions turn a client that has just been created without config.mount into the client of a mount. */

/* Continues a session whose client has stopped at `position`. */
void kv_client_continue(struct kv_client *c, const struct kv_position *position);
/* Ends the session of a client that has crashed, unless it is 0, and opens a new one. No call is sent before that, so
 * no reply can precede a change of the old session. The cluster is known to have reached `level`. */
void kv_client_succeed(struct kv_client *c, uint64_t session, enum format_level level);

/* ---- locks (lock/handover.c) ---- */

/* Returns true if every outstanding call is queued behind another owner's lock. Only then can the state be saved. */
bool kv_locks_quiet(const struct kv_locks *locks);
void kv_locks_save(const struct kv_locks *locks, struct buf *out);
/* Loads the state into a new lock client. It sets in->bad if the input is malformed. */
void kv_locks_load(struct kv_locks *locks, struct reader *in);
/* Gives a call that was waiting its old place in the queue. Returns false if it has none. */
bool kv_locks_reattach(struct kv_locks *locks, struct kv_lock_call *call);
/* Ends the loading. The waiters that were not reattached are cancelled. */
void kv_locks_continue(struct kv_locks *locks);

#endif
