/* admin.h - requests to change the members or the leader, or to scrub. */
#ifndef QFS_KV_SERVER_ADMIN_H
#define QFS_KV_SERVER_ADMIN_H

#include "kv/server/server.h"

void kv__admin_init(struct kv_server *s);
void kv__admin_free(struct kv_server *s);
void kv__admin(struct kv__conn *c, const struct kv__admin_ask *ask);
/* Examines the waiting requests in the next loop iteration. */
void kv__admin_soon(struct kv_server *s);

#endif
