/* place.h - the leader's placement of file data on the members. */
#ifndef QFS_KV_SERVER_PLACE_H
#define QFS_KV_SERVER_PLACE_H

#include "kv/kv.h"

struct kv_server;
struct kv__result;

/* Describes the copies as this node sees them. It visits every band. */
void kv__place_status(struct kv_server *s, struct kv_copies_status *out);
/* Replies to COPIES_STATUS. */
void kv__place_query(struct kv_server *s, struct kv__result *res);

#endif
