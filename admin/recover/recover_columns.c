/* recover_columns.c - see recover_columns.h. */
#include "admin/recover/recover_columns.h"

#include <stdlib.h>

/* The same rows of the columns of one code. */
struct attempt {
    const struct recover_columns *columns;
    unsigned codes_in_use; /* a bit for each K that cannot supply a missing cell */
    struct stripe stripe;
    struct stripe_rows rows;
    bool only_counts;
    uint8_t *cells[RAFT_PEERS_MAX];
};

static bool rebuild_data(const struct recover_columns *c, unsigned codes_in_use, struct node_range *range, uint8_t *to);

static bool obtain(const struct attempt *a, struct node_range *range, uint8_t *to)
{
    if (a->columns->read(a->columns->arg, range, to)) return true;
    return !log_is_parity(range->off) && rebuild_data(a->columns, a->codes_in_use, range, to);
}

/* Shortens the rows until the column has its cell in all or in none of them, and returns which. */
static bool load_column(struct attempt *a, unsigned column)
{
    struct node_range part = stripe_cells(a->stripe, column, a->rows);
    const uint32_t start = part.off, end = start + part.n;
    uint8_t *cells = a->only_counts ? NULL : xmalloc(max_u64(part.n, 1));
    bool has = true;
    while (part.n && obtain(a, &part, cells ? cells + (part.off - start) : NULL)) {
        part.off += part.n;
        part.n = end - part.off;
    }
    if (part.n) {
        const struct stripe_rows gap = stripe_rows_of(a->stripe, part);
        has = gap.first > a->rows.first;
        a->rows.end = has ? gap.first : gap.end;
    }
    if (has)
        a->cells[column] = cells;
    else
        free(cells);
    return has;
}

/* Returns whether there are enough. Parity is computed from the data alone. */
static bool load_others(struct attempt *a, unsigned column)
{
    const unsigned k = a->stripe.k;
    unsigned count = 0;
    for (unsigned j = k; j < RAFT_PEERS_MAX && column < k; j++) count += load_column(a, j);
    if (column < k && !count) return false;
    for (unsigned j = 0; j < k; j++) count += j != column && load_column(a, j);
    return count >= k;
}

static bool decode_row(const struct attempt *a, unsigned column, uint32_t row, uint8_t *out)
{
    const struct stripe_rows before = {a->rows.first, row};
    const uint8_t *cells[RAFT_PEERS_MAX] = {0};
    for (unsigned j = 0; j < RAFT_PEERS_MAX; j++)
        if (a->cells[j]) cells[j] = a->cells[j] + stripe_cells(a->stripe, j, before).n;
    out += stripe_cells(a->stripe, column, before).n;
    return stripe_decode(a->stripe, column, (struct stripe_rows){row, row + 1}, cells, out);
}

/* Shortens the rows until all or none of them match their checksums, and returns which. */
static bool compute(struct attempt *a, unsigned column, uint8_t *out)
{
    const uint8_t *const *cells = (const uint8_t *const *)a->cells;
    if (column >= a->stripe.k) {
        stripe_encode(a->stripe, column, a->rows, cells, out);
        return true;
    }
    if (stripe_decode(a->stripe, column, a->rows, cells, out)) return true;
    const bool matches = decode_row(a, column, a->rows.first, out);
    for (uint32_t row = a->rows.first + 1; row < a->rows.end; row++)
        if (decode_row(a, column, row, out) != matches) a->rows.end = row;
    return matches;
}

static void end_within(struct node_range *range, struct node_range outer)
{
    check(range->off - outer.off < outer.n);
    range->n = (uint32_t)min_u64(range->n, outer.off + outer.n - range->off);
}

static bool rebuild_in(const struct recover_columns *c, unsigned k, unsigned codes_in_use, struct node_range *range,
                       uint8_t *to)
{
    struct attempt a = {.columns = c, .codes_in_use = codes_in_use, .stripe = {c->whole, k}, .only_counts = !to};
    if (!stripe_is_split(a.stripe)) return false;
    const unsigned column = stripe_column_at(a.stripe, range->off);
    end_within(range, stripe_column(a.stripe, column));
    a.rows = stripe_rows_of(a.stripe, *range);
    bool rebuilt = load_others(&a, column);
    const struct node_range cells = stripe_cells(a.stripe, column, a.rows);
    uint8_t *out = rebuilt && to ? xmalloc(cells.n) : NULL;
    if (out) rebuilt = compute(&a, column, out);
    end_within(range, stripe_cells(a.stripe, column, a.rows));
    if (out && rebuilt) memcpy(to, out + (range->off - cells.off), range->n);
    for (unsigned j = 0; j < RAFT_PEERS_MAX; j++) free(a.cells[j]);
    free(out);
    return rebuilt;
}

/* One code may supply the data cells that another lacks. Each level of this recursion has one code fewer. */
static bool rebuild_data(const struct recover_columns *c, unsigned codes_in_use, struct node_range *range, uint8_t *to)
{
    for (unsigned k = BAND_K_MIN; k <= BAND_K_MAX; k++)
        if (!(codes_in_use >> k & 1) && rebuild_in(c, k, codes_in_use | 1u << k, range, to)) return true;
    return false;
}

bool recover_rebuild(const struct recover_columns *c, struct node_range *range, uint8_t *to)
{
    if (log_is_parity(range->off)) return rebuild_in(c, stripe_k_at(range->off), 0, range, to);
    return rebuild_data(c, 0, range, to);
}
