/* reread.h - lets the layer above end a node's trust in the data that it has just written (raft/data/reading.h). */
#ifndef QFS_RAFT_REREAD_H
#define QFS_RAFT_REREAD_H

#include "raft/raft.h"

/* A command at this index takes copies away, so the node reads all earlier data before it confirms it. */
void node_reread_until(struct node *n, uint64_t index);

#endif
