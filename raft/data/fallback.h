/* fallback.h - keeps a state that `recover` can use while this node lacks the data of thin entries.
 *
 * Such a node applies overwrites and deletions before it has the new data. The state before its first thin entry is its
 * *fallback*. To keep it, the node writes no checkpoint and frees no file data until it has caught up.
 *
 *     NONE -- a thin entry --> KEPT -- no space, or a checkpoint --> ABANDONED
 *       ^                       |                                       |
 *       +-----------------------+------ all data has arrived -----------+ */
#ifndef QFS_RAFT_DATA_FALLBACK_H
#define QFS_RAFT_DATA_FALLBACK_H

#include "raft/data/data.h"

struct fallback {
    enum { FALLBACK_NONE, FALLBACK_KEPT, FALLBACK_ABANDONED } state;
    uint64_t index;       /* of the kept state */
    uint64_t complete_at; /* A later state lacks nothing, but this entry may not be durable yet. 0: there is none. */
    uint64_t freed_until; /* The states before this entry refer to data that has been freed. */
    uint64_t released_by; /* the newest entry that has released data */
    bool has_dropped;     /* The kept state may refer to a band that the node has dropped since. */
};

/* The node is about to drop a band that has moved away. Its earlier states may still count on that data. */
static inline void fallback_note_drop(struct fallback *f, uint64_t applied)
{
    f->released_by = applied;
    f->has_dropped = true;
}

void data__fallback_review(struct node_data *nd);
/* Returns whether the node lacks data, and has no earlier state that is complete either. */
bool data__lacks_complete_state(const struct node_data *nd);
/* Advances node_report.whole_index, by which the schedule keeps a named snapshot that outlasts the fallback. A node
 * that has space and lacks nothing that is assigned to it reports its newest entry without a search. */
void data__advance_whole_index(struct node_data *nd, bool lacks_nothing);

#endif
