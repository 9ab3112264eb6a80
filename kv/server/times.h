/* times.h - the two times that the leader stamps on each batch.
 *
 * Wall time rises even if the leader's clock is slow. If the clock stays far earlier than the log, the log's time was
 * wrong and the clock wins. That takes some minutes, because a machine that has just started may not know the time.
 *
 * Cluster time is the log's time plus the time for which this node has led, so an outage of the whole cluster ends no
 * session. After two seconds, it stands still while no client could renew anything: while the leader is suspended, and
 * while changes are in flight but none is applied. */
#ifndef QFS_KV_SERVER_TIMES_H
#define QFS_KV_SERVER_TIMES_H

#include "kv/proto/wire.h"

void kv__times_init(struct kv_server *s);
void kv__times_free(struct kv_server *s);
void kv__times_elected(struct kv_server *s);
uint64_t kv__cluster_now(struct kv_server *s);
/* Returns the leader's clock, or a time after all changes in the log if that is later. */
int64_t kv__wall_now(const struct kv_server *s);
/* Notes the times in the records of a LEASE_STREAM. */
void kv__times_follow_stream(struct kv_server *s, struct slice records);
void kv__times_stamp(struct kv_server *s, struct kv__batch *batch);

#endif
