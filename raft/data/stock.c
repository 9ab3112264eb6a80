/* stock.c - see stock.h. */
#include "raft/data/data_priv.h"

uint32_t data__stock_here(const struct node_data *nd, struct stripe stripe)
{
    const struct log_read entry = {.index = stripe.range.index};
    uint32_t columns = 0;
    check(stripe_is_split(stripe));
    for (unsigned j = 0; j < RAFT_PEERS_MAX; j++) {
        const struct node_range column = stripe_column(stripe, j);
        bool here = false;
        for (uint32_t at = 0; at < column.n && !here;)
            at += log_readable_run(nd->log, &entry, column.off + at, column.n - at, &here);
        if (here) columns |= data__stock_column(stripe.k, j);
    }
    return columns;
}

static uint32_t position_of(const struct data_stock *stock, uint64_t id)
{
    uint32_t at = 0;
    while (at < stock->n && stock->peers[at].id != id) at++;
    return at;
}

void data__stock_note(struct data_stock *stock, uint64_t id, uint32_t columns)
{
    const uint32_t at = position_of(stock, id);
    if (at == DATA_PEERS) return;
    stock->n += at == stock->n;
    stock->peers[at].id = id;
    stock->peers[at].columns = columns;
}

uint32_t data__stock_of(const struct data_stock *stock, uint64_t id)
{
    const uint32_t at = position_of(stock, id);
    return at < stock->n ? stock->peers[at].columns : UINT32_MAX;
}
