/* postponed.h - repeats the repairs that have failed for lack of space or of a member.
 *
 * In a band, that is part of the node's duty (holding.h). Outside any band there is no confirmation to retract, so the
 * ranges wait here, and the node does not report itself complete meanwhile. */
#ifndef QFS_RAFT_DATA_POSTPONED_H
#define QFS_RAFT_DATA_POSTPONED_H

#include "raft/data/data.h"

struct postponed {
    struct timer timer;
    struct ranges ranges;
    uint64_t backoff_ns; /* 0 while nothing waits or is being repeated */
};

void data__repair_failed(struct node_data *nd, const struct repair_result *result);
void data__postponed_free(struct node_data *nd);

#endif
