/* handover.h (public) - the state of a transfer of the leadership (raft/node/node_handover.c). */
#ifndef QFS_RAFT_HANDOVER_H
#define QFS_RAFT_HANDOVER_H

#include "raft/raft.h"

/* Returns whether this node has begun to transfer the leadership, and still expects to learn the outcome. */
bool node_awaits_heir(struct node *n);

#endif
