/* calls.h - the requests that are one operation of their own: writes, transactions, sessions and the leader. */
#ifndef QFS_KV_GATEWAY_CALLS_H
#define QFS_KV_GATEWAY_CALLS_H

#include "kv/gateway/request.h"

void kv__calls_start(struct kv_gateway_request *r);
/* Does nothing if the request has no call in flight. */
void kv__calls_cancel(struct kv_gateway_request *r);

#endif
