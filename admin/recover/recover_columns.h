/* recover_columns.h - rebuilds a part of a live range from whatever columns (raft/stripe.h) the directories have. It
 * does no I/O of its own.
 *
 * The directories may have stopped at different steps of a change of code, so the band's row is not consulted. Every
 * code is tried, and the checksums in the parity decide. */
#ifndef QFS_RECOVER_RECOVER_COLUMNS_H
#define QFS_RECOVER_RECOVER_COLUMNS_H

#include "raft/stripe.h"

/* Shortens the range to a prefix that is available entirely or not at all, and returns which. It puts the bytes into
 * `to`, unless that is NULL. */
typedef bool recover_prefix_fn(void *arg, struct node_range *range, uint8_t *to);

struct recover_columns {
    struct node_range whole; /* the live range */
    recover_prefix_fn *read;
    void *arg;
};

/* Does the same for data or parity, which it derives from the other columns. Without `to`, it only counts those. */
bool recover_rebuild(const struct recover_columns *c, struct node_range *range, uint8_t *to);

#endif
