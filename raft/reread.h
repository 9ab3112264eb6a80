/* reread.h (public) - connects the layer above to the reading that precedes a drop (raft/data/reading.h). */
#ifndef QFS_RAFT_REREAD_H
#define QFS_RAFT_REREAD_H

#include "raft/raft.h"

/* A command at this index takes copies away, so the node reads all earlier data before it confirms it. */
void node_reread_until(struct node *n, uint64_t index);
/* Returns whether the node may have copies of other members' bands that those have yet to read. */
bool node_has_unread_surplus(const struct node *n);

#endif
