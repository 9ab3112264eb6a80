/* lost.h - the parts of files that no member has any more, for the log and the status. */
#ifndef QFS_KV_SERVER_LOST_H
#define QFS_KV_SERVER_LOST_H

#include "kv/server/server.h"

#define KV_LOST_MAX 64u

void kv__lost_init(struct kv_server *s);
void kv__lost_free(struct kv_server *s);
void kv__lost_tick(struct kv_server *s);
uint32_t kv__lost_count(const struct kv_server *s);
void kv__lost_status(struct kv_server *s, struct buf *out);

#endif
