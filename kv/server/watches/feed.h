/* feed.h - lets a poll of the change feed wait at the leader until something has changed, or until the next tick. */
#ifndef QFS_KV_SERVER_FEED_H
#define QFS_KV_SERVER_FEED_H

#include "kv/server/server.h"

/* Returns true if it has taken the query over, because the reply has no news. */
bool kv__feed_park(struct kv__query *q, const struct kv_reply *reply);
/* Call it after entries have been applied. */
void kv__feed_wake(struct kv_server *s);

#endif
