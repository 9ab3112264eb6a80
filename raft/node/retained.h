/* retained.h - earlier states of the state machine, from which a node can still write a checkpoint.
 *
 * A node may apply committed entries before it has stored them, but a checkpoint can cover only stored entries. If the
 * log filled up in between, the current state could never free it. The node therefore retains a state for every half
 * segment that it applies ahead. The states share their unchanged pages. */
#ifndef QFS_RAFT_NODE_RETAINED_H
#define QFS_RAFT_NODE_RETAINED_H

#include "raft/raft.h"

struct node_retained {
    struct list link; /* A list ascends by index. */
    uint64_t index, term;
    uint64_t applied_bytes; /* see struct node_ckpt */
    struct buf members;     /* the first block of its checkpoint, or empty */
    void *snap;             /* from node_sm.snap_begin() */
};

/* Returns the newest state up to the index, or NULL. */
struct node_retained *node__retained_at(const struct list *states, uint64_t index);
void node__retained_drop_before(struct list *states, uint64_t index, const struct node_sm *sm);

#endif
