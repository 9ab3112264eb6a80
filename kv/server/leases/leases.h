/* leases.h - the part of the lease protocol that lives in the leader's memory: renewal times and recalls (holders.c),
 * and the calls that wait for a recall (blocked.c). A new leader starts with none of it and treats every holder as
 * just renewed. So does a leader that has been paused. */
#ifndef QFS_KV_SERVER_LEASES_H
#define QFS_KV_SERVER_LEASES_H

#include "kv/store/leases/lease_conflict.h"

struct kv_server;
struct kv__conn;
struct kv__query;

/* The waiting calls of one connection. */
struct kv__blocked {
    struct list changes; /* in the order of their numbers */
    struct list queries;
    uint32_t nqueries;
};
#define KV_BLOCKED_QUERIES_MAX 16384u /* Up to this many do not count towards a connection's limit of calls. */

/* ---- holders.c ---- */

void kv__leases_init(struct kv_server *s);
void kv__leases_free(struct kv_server *s);
/* Call when leadership is won or lost. */
void kv__leases_reset(struct kv_server *s);
/* Returns since when this leader has been running without a pause. No holder's silence starts earlier. */
uint64_t kv__leases_awake_since(struct kv_server *s);
/* Returns the same time without checking for a new pause. */
uint64_t kv__leases_woke_at(const struct kv_server *s);
/* Forgets holders whose epoch has ended. */
void kv__leases_tick(struct kv_server *s);
/* Call it before each pass that reports the conflicts of all waiting calls. */
void kv__leases_begin_review(struct kv_server *s);
/* Queues a recall, and revokes the leases of a holder that has been silent. Returns when they were last renewed. */
uint64_t kv__leases_recall(struct kv_server *s, const struct kv__conflict *conflict);
bool kv__leases_have_recalls(struct kv_server *s, uint64_t epoch);
/* Answers a LEASE_POLL, or returns false if it should wait until q->poll_until. */
bool kv__leases_poll(struct kv__query *q);
/* Answers a LEASE_PROGRAMS or a PROGRAM_LIST. */
void kv__leases_programs(struct kv__query *q);
/* Whether the holder has reported that it runs the file. */
bool kv__leases_runs(struct kv_server *s, const struct kv__conflict *lease);
/* The kv_reply.update of the change whose outcome is being reported; empty unless its session holds leases. */
struct slice kv__leases_update(const struct kv__conn *c);
/* Returns whether every holder of exclusive leases is known to have the current list of kv/proto/tight.h. */
bool kv__leases_informed(struct kv_server *s);
/* Whether the session has met a volume in which it writes back, although its mount has the default mode. */
bool kv__leases_by_volume(const struct kv_server *s, uint64_t session);
/* The kv_reply.update of a query. It renews nothing. */
struct slice kv__leases_time(struct kv_server *s);
/* Whether the session cannot be using a lease. If so, it gets no more renewals, and its end may be proposed. */
bool kv__leases_fence(struct kv_server *s, uint64_t session);

/* ---- blocked.c ---- */

void kv__blocked_init(struct kv_server *s);
void kv__blocked_free(struct kv_server *s);
/* Redirects all waiting calls. Call it when leadership is won or lost. */
void kv__blocked_reset(struct kv_server *s);
/* Call after entries have been applied. */
void kv__blocked_applied(struct kv_server *s);
/* Answers the waiting LEASE_POLL at once, so that a mount whose session has ended stops using its leases. */
void kv__blocked_end_polls(struct kv__conn *c);
/* Takes over a query that may read the state, if it must wait for a lease or is part of the lease protocol. */
bool kv__blocked_take_query(struct kv__query *q);
/* Whether a new change must wait for earlier changes of its session. */
bool kv__blocked_ahead(const struct kv__conn *c, const struct kv__call *call);
/* Keeps a change and proposes it when nothing conflicts with it any more. */
void kv__blocked_add_change(struct kv__query *q);
/* Redirects, or for a closed connection drops, all waiting calls. */
void kv__blocked_clear(struct kv__conn *c);

#endif
