/* any_node.h - the reads that every node answers from its own replica: READ_AT and SNAPSHOT_READ_AT.
 *
 * The request names the state that the client needs, so these reads wait neither for leadership nor for leases. A node
 * that cannot answer replies with an error at once, and the client repeats the read at the leader. */
#ifndef QFS_KV_ANY_NODE_H
#define QFS_KV_ANY_NODE_H

#include "kv/server/server.h"

void kv__any_node_init(struct kv_server *s);
void kv__any_node_free(struct kv_server *s);
/* Call it at least once a second. */
void kv__any_node_tick(struct kv_server *s);
/* Executes the query like kv__query(). The status is QE_NOT_LEADER if the node serves no reads at present, and -EAGAIN
 * if it has not reached the requested state. */
void kv__any_node_query(struct kv_server *s, const struct kv_op *op, struct kv__result *res);

#endif
