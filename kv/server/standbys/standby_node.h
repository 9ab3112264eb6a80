/* standby_node.h - a node's part in the transfers between two clusters (kv/proto/standby.h). */
#ifndef QFS_KV_SERVER_STANDBY_NODE_H
#define QFS_KV_SERVER_STANDBY_NODE_H

#include "kv/server/server.h"

/* Decides an operation whose role is KV_ROLE_PAIRED. */
bool kv__standby_permits(const struct kv__store *st, const struct identity *caller, const struct kv_op *op);
/* Replies to STANDBY_DAMAGE. */
void kv__standby_damage(const struct kv_server *s, const struct kv_op *op, struct kv__result *res);
/* Appends the lines about standbys to the node's status. */
void kv__standby_status(const struct kv_server *s, struct buf *out);

#endif
