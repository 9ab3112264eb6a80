/* named.h - named snapshots and their schedule in the replicated store (kv/proto/named.h).
 *
 * The schedule divides time into slots. The leader proposes SNAPSHOT_DUE when its clock enters another slot, and a
 * snapshot is named after its slot, so a repetition after a leader change does nothing. Retention is by count, which
 * tolerates wrong clocks.
 *
 *   key    value
 *   X      the schedule; for each scheduled kind, the u64 start of its last slot; u64 expired; i64 expired_at */
#ifndef QFS_KV_STORE_NAMED_H
#define QFS_KV_STORE_NAMED_H

#include "kv/kv.h"

struct kv__store;
struct kv__result;

/* Executes SNAPSHOT_CREATE, SNAPSHOT_DELETE, SNAPSHOT_SCHEDULE or SNAPSHOT_DUE. */
int kv__named_exec(struct kv__store *st, const struct kv_op *op, uint64_t index, struct kv_reply *reply);
/* Returns whether a SNAPSHOT_DUE with this time, in seconds since 1970, has work to do. */
bool kv__named_due(const struct kv__store *st, uint64_t now_s);
/* Returns the id of the oldest scheduled snapshot, or 0. */
uint32_t kv__named_oldest_scheduled(const struct kv__store *st);
struct kv_snapshot_summary kv__named_summary(const struct kv__store *st);

/* named_query.c */
/* Returns whether kv__named_query() answers the operation. */
bool kv__named_answers(const struct kv_op *op);
/* Sets res->more if the query has to be repeated; see struct fs_view. */
int kv__named_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);

#endif
