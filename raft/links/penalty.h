/* penalty.h (public) - avoids a member for one purpose after it has been late, for a time that doubles with each
 * repeat.
 *
 * A node keeps one record for each member in its link table, and a client one for each node that it uses. */
#ifndef QFS_RAFT_LINKS_PENALTY_H
#define QFS_RAFT_LINKS_PENALTY_H

#include "base/backoff.h"

enum links_use {
    /* by a node */
    LINKS_RELAY,
    LINKS_READ,
    LINKS_DISK, /* only for this node; the others learn it from the row */
    /* by a client */
    LINKS_CONNECT,    /* The member has stopped answering. */
    LINKS_STAGE,      /* A stage was lost. */
    LINKS_STAGE_BUSY, /* The member has declined a stage. */
    LINKS_USES,
};

/* A zeroed struct has no penalties. */
struct link_penalties {
    struct backoff by_use[LINKS_USES];
};

/* Starts a pause, unless one is running. Returns its length. */
uint64_t link_penalize(struct link_penalties *p, enum links_use use, uint64_t now);
bool link_is_penalized(const struct link_penalties *p, enum links_use use, uint64_t now);
/* Returns when the last pause ends if it was a repeat, or else 0. */
uint64_t link_repeated_penalty_end(const struct link_penalties *p, enum links_use use);

#endif
