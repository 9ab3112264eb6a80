/* forward.h - reads file data that this node does not hold from the members that do, without storing it. */
#ifndef QFS_RAFT_NODE_FORWARD_H
#define QFS_RAFT_NODE_FORWARD_H

#include "raft/raft.h"

struct forwarding {
    struct list waiting, requested;
    uint32_t requests;
    uint64_t request_bytes;
    bool requesting;
    uint64_t bytes; /* forwarded since the start */
};

struct node;

void node__forward_init(struct node *n);
void node__forward_free(struct node *n);
/* Completes the read as node_payload() does. `partly` says that a part of the range may be readable here. */
void node__forward(struct node *n, struct log_read *read, bool partly);

#endif
