/* locks.h - the lock operations of the replicated state machine. */
#ifndef QFS_KV_STORE_LOCKS_H
#define QFS_KV_STORE_LOCKS_H

#include "kv/store/query.h"

/* lock_exec.c */
/* Executes KV_LOCK, KV_LOCK_RETURN or KV_LOCK_RECALL for the current session and returns the status. */
int kv__locks_exec(struct kv__store *st, const struct kv_op *op, struct kv_reply *reply);
/* Releases the locks, waiters and delegations of a session that has ended. */
void kv__locks_end_session(struct kv__store *st, uint64_t session);
/* Stores the table of a file, and notes whether it has news for a poll. */
struct lock_table;
void kv__locks_save(struct kv__store *st, uint64_t ino, const struct lock_table *table);

/* lock_reclaim.c */
/* Executes KV_LOCK_RECLAIM for the current session and returns the status. */
int kv__locks_reclaim(struct kv__store *st, const struct kv_op *op);

/* lock_query.c */
/* Lists the session's grants and recalls. reply.off is a digest of the list, or 0 if the list is empty. */
int kv__locks_poll(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);
int kv__locks_list(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);
/* Executes KV_LOCK_QUERY. reply.off is the session that has the conflicting lock or the recalled table, or 0. */
int kv__locks_test(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);
/* Returns whether the session blocks a waiter of another mount, or has recently blocked a request of one. */
bool kv__locks_wanted(const struct kv__store *st, uint64_t session, uint64_t cluster_time);

#endif
