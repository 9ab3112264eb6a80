/* thinning.h - what the driver needs in order to keep file data away from full followers. See thinning.c. */
#ifndef QFS_RAFT_CORE_THINNING_H
#define QFS_RAFT_CORE_THINNING_H

#include "raft/core/core.h"

/* Returns whether the follower's thin messages must omit all file data, even where that saves no traffic. */
bool raft_is_full(struct raft *r, uint64_t id);
/* Lets a follower that is still storing entries acknowledge, and so report its space, in its next step. Returns whether
 * it is such a follower. */
bool raft_ack_early(struct raft *r);

#endif
