/* stream.h (public) - lets the layer above end the batching of small entries (raft/node/thrift.h). */
#ifndef QFS_RAFT_STREAM_H
#define QFS_RAFT_STREAM_H

struct node;

/* Leader: sends the batches now, and treats the next entry like one that follows a pause. */
void node_end_stream(struct node *n);

#endif
