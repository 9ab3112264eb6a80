/* stripe.h (public) - the columns of one live range in a coded band (band.h). All functions are pure.
 *
 * Data column j is the j-th of K equal parts of the range, at its ordinary address. Columns from K on are parity, each
 * in a plane of its own (raft/log/planes.h). Every column is cut into *cells*, and the n-th cells form a *row*:
 *
 *               column 0   column 1   column 2 (parity)
 *     row 0     cell       cell       cell, checksum
 *     row 1     cell       cell       cell, checksum
 *
 * Any K intact cells of a row give back the others. The checksum covers the row's data and its address, so every
 * rebuilt byte is verified, however small the read. A tiny range is not split: each of its columns is the whole range.
 */
#ifndef QFS_RAFT_STRIPE_H
#define QFS_RAFT_STRIPE_H

#include "raft/log/planes.h"
#include "raft/raft.h"

#define STRIPE_CELL_BYTES 1024u
#define STRIPE_BYTES_MIN  64u /* of a range that is split */

struct stripe {
    struct node_range range;
    unsigned k; /* as in struct band_code */
};

struct stripe_rows {
    uint32_t first, end;
};

static inline bool stripe_is_split(struct stripe s) { return s.k && s.range.n >= STRIPE_BYTES_MIN; }
struct node_range stripe_column(struct stripe s, unsigned column);
/* Returns the K to which a parity address belongs. */
unsigned stripe_k_at(uint32_t off);

/* ---- for a stripe that is split ---- */

/* Returns the column that has this byte of the range, or that lies in the plane of this parity address. */
unsigned stripe_column_at(struct stripe s, uint32_t off);
/* Returns the rows that a part of one column touches. */
struct stripe_rows stripe_rows_of(struct stripe s, struct node_range part);
/* Returns a column's part of these rows. That of the last data column may be empty. */
struct node_range stripe_cells(struct stripe s, unsigned column, struct stripe_rows rows);

/* In both functions, the buffer of each column has the bytes of its stripe_cells(). */

/* Computes a parity column from all data columns. */
void stripe_encode(struct stripe s, unsigned column, struct stripe_rows rows, const uint8_t *const data[],
                   uint8_t *out);
/* Rebuilds a data column from the other columns that are not NULL. Returns false unless some K of them agree with their
 * checksums in all rows. */
bool stripe_decode(struct stripe s, unsigned column, struct stripe_rows rows,
                   const uint8_t *const sources[RAFT_PEERS_MAX], uint8_t *out);

#endif
