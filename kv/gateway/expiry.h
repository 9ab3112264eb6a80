/* expiry.h - the gateway's regular round. It ends the sessions that are due, renews those without a TTL that this
 * machine has created, and keeps the watch alive. Its query also shows whether the cluster still answers. */
#ifndef QFS_KV_GATEWAY_EXPIRY_H
#define QFS_KV_GATEWAY_EXPIRY_H

#include "kv/gateway/request.h"

/* It uses the gateway's clients and readers until it is freed. */
struct kv__expiry *kv__expiry_new(struct kv_gateway *g);
void kv__expiry_free(struct kv__expiry *expiry);

#endif
