/* handover.h (public) - lets a new mount process end or continue the session of the previous one. */
#ifndef QFS_KV_HANDOVER_H
#define QFS_KV_HANDOVER_H

#include "kv/kv.h"
#include "kv/proto/era.h"

/* ---- the session (client/client_handover.c) ---- */

struct kv_position {
    uint64_t session, next_seq;
    uint64_t level; /* enum format_level */
};

/* What a successor needs to know. The client updates it before it sends anything that depends on it. */
struct kv_published {
    uint64_t cluster;
    uint64_t session;  /* the latest one */
    uint64_t next_seq; /* no change has been sent with this number or a higher one */
};

/* Keeps *published current. A client that has not connected yet accepts only the cluster that it names, if any. */
void kv_client_publish(struct kv_client *c, struct kv_published *published);
/* Returns false unless a session is open and all of its changes have been answered. */
bool kv_client_position(const struct kv_client *c, struct kv_position *out);

/* Sets the number of restarts that the mount reports to the leader. */
void kv_client_report_restarts(struct kv_client *c, uint32_t restarts);

/* Turns a client that has just been created without config.mount into the client of a mount, which continues the
 * session of a client that has stopped at `position`. Without a session it opens one. A next_seq of 0 means unknown. */
void kv_client_continue(struct kv_client *c, const struct kv_position *position);
/* Follows kv_client_continue() if that client has crashed. Nothing is sent before the change `barrier` has been
 * applied, so no reply can precede a change of the crashed client. If the barrier fails, the session ends and counts as
 * lost. */
void kv_client_succeed(struct kv_client *c, const struct kv_op *barrier);
/* Returns true until the barrier has been applied or the session has ended. */
bool kv_client_succeeding(const struct kv_client *c);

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
/* Passes the loaded locks to config.track(). */
void kv_locks_track_all(struct kv_locks *locks);

/* ---- locks after a crash (lock/held.c) ---- */

/* Gives a new lock client one lock for which its predecessor's config.track() has returned `token`. */
void kv_locks_restore(struct kv_locks *locks, const struct kv_held_lock *held, uint64_t token);
/* Calls kv_client_succeed() with a barrier that replaces the session's locks with the restored ones. With
 * `defers`, the barrier only checks them, and they are replaced by a call that passes through config.send(). Until
 * then, other mounts get no lock that the session had. */
void kv_locks_reclaim(struct kv_locks *locks, bool defers);

#endif
