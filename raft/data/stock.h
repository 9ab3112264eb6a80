/* stock.h - which columns of one live range the nodes have, in any code.
 *
 * A node that denies a part of a striped range names the columns of which it stores some bytes (fetch.h). A rebuild
 * collects these replies, so that a peer has to deny only one column instead of each of them. */
#ifndef QFS_RAFT_DATA_STOCK_H
#define QFS_RAFT_DATA_STOCK_H

#include "raft/data/data.h"
#include "raft/stripe.h"

/* A zeroed struct knows nothing. */
struct data_stock {
    uint32_t n;
    struct {
        uint64_t id;
        uint32_t columns;
    } peers[DATA_PEERS];
};

/* Returns the set of columns that has only this one. Such sets are sent to peers. */
static inline uint32_t data__stock_column(unsigned k, unsigned column)
{
    _Static_assert(RAFT_PEERS_MAX == 9 && BAND_K_MAX - BAND_K_MIN < 3, "each code has nine bits of a u32");
    return UINT32_C(1) << ((k - BAND_K_MIN) * RAFT_PEERS_MAX + column);
}

/* Returns the columns of a code from `first` on. */
static inline uint32_t data__stock_columns_from(unsigned k, unsigned first)
{
    return data__stock_column(k, RAFT_PEERS_MAX) - data__stock_column(k, first);
}

/* Returns the columns of a split stripe of which this node stores some bytes, intact or not, even on a failed disk. */
uint32_t data__stock_here(const struct node_data *nd, struct stripe stripe);
void data__stock_note(struct data_stock *stock, uint64_t id, uint32_t columns);
/* Returns the columns that a peer may have. That is all of them until it has named its own. */
uint32_t data__stock_of(const struct data_stock *stock, uint64_t id);

#endif
