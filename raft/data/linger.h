/* linger.h - delays freeing the data that a transaction both reads and deletes.
 *
 * A leader that does not hold the data fetches it for the reply after it has applied the transaction. By then a holder
 * may have applied it too, so each holder keeps a reference of its own for a few seconds. */
#ifndef QFS_RAFT_NODE_LINGER_H
#define QFS_RAFT_NODE_LINGER_H

#include "raft/raft.h"

struct linger {
    struct timer timer;
    struct omap *entries; /* index to struct lingering; NULL while there are none */
};

struct node;

/* If the entry is live only because it lingers, emits its range and returns true. */
bool node__linger_ranges(struct node *n, uint64_t index, void (*emit)(void *ctx, uint32_t off, uint32_t len),
                         void *ctx);
/* Forgets the references without releasing them, because the log's counts start again from zero. */
void node__linger_forget(struct node *n);

#endif
