/* handover.h - what the layer above contributes to moving the leadership (raft/node/node_handover.c). */
#ifndef QFS_RAFT_HANDOVER_H
#define QFS_RAFT_HANDOVER_H

#include "raft/raft.h"

/* Returns whether this node has begun to transfer the leadership, and still expects to learn the outcome. */
bool node_awaits_heir(struct node *n);

/* Leader: counts a change that is about to be proposed. `origin` is the conn.peer of its client. Returns a member on
 * that client's machine if it could take over at this moment (raft/node/lone_writer.h), and otherwise 0. */
uint64_t node_note_writer(struct node *n, const char *origin);
/* Transfers the leadership to the member that node_note_writer() has just returned. */
void node_follow_writer(struct node *n);

/* Leader: a pinned leadership follows no writer. All other reasons still move it, which ends the pin. */
void node_pin(struct node *n, bool pinned);
bool node_is_pinned(const struct node *n);

#endif
