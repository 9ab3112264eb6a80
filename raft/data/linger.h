/* linger.h - delays freeing the data that a transaction both reads and deletes.
 *
 * A leader that does not hold the data fetches it for the reply after it has applied the transaction. By then a holder
 * may have applied it too, so each holder keeps a reference of its own for a few seconds. */
#ifndef QFS_RAFT_DATA_LINGER_H
#define QFS_RAFT_DATA_LINGER_H

#include "raft/raft.h"

struct linger {
    struct timer timer;
    struct omap *entries; /* index to struct lingering; NULL while there are none */
};

#endif
