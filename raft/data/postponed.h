/* postponed.h - repeats the repairs that have failed for lack of space or of a member.
 *
 * In a band that has settled, that is part of the node's duty (holding.h). Any other data counts without a
 * confirmation, so the ranges wait here, and the node does not report itself complete meanwhile. After a restart, a
 * scrub finds them again. */
#ifndef QFS_RAFT_DATA_POSTPONED_H
#define QFS_RAFT_DATA_POSTPONED_H

#include "raft/data/data.h"

struct postponed {
    struct timer timer;
    struct ranges ranges;
    bool overflowed;
    uint64_t backoff_ns; /* 0 while nothing waits or is being repeated */
};

void data__repair_failed(struct node_data *nd, const struct repair_result *result);
void data__postponed_free(struct node_data *nd);

#endif
