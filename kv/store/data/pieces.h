/* pieces.h - turns the extents of an answer into bytes.
 *
 * A query leaves a gap in its result for each piece that is in the log. Every reader fills the gaps through these
 * functions, which are the only ones that unpack data. A piece of one byte can need a whole block, so readers proceed
 * in portions. */
#ifndef QFS_KV_STORE_PIECES_H
#define QFS_KV_STORE_PIECES_H

#include "kv/kv.h"

/* A client has written a block that cannot be unpacked. All copies are equal, so no repair can help. */
#define KV__INVALID_BLOCK (-EILSEQ)

struct kv__result;

struct kv__piece {
    uint64_t index;
    uint32_t off;
    struct fs_stored stored;
    uint32_t at, plain; /* the gap in the result's data */
    uint32_t table;     /* 1 + its offset in the result's tables, or 0 if the piece is plain */
    uint16_t unused;    /* plain bytes of its blocks that lie outside the piece */
    bool stays_packed;  /* The gap takes the stored bytes instead, which are only checked. */
};

static inline struct node_range kv__piece_range(const struct kv__piece *p)
{
    return (struct node_range){p->index, p->off, p->stored.bytes};
}

/* Returns whether files, snapshots or backups still refer to every byte of the range. */
bool kv__range_is_live(const struct fs *fs, struct node_range range);
/* Records that a piece in the log belongs at this offset of res->data. */
struct kv__piece *kv__result_piece(struct kv__result *res, const struct fs_piece *piece, size_t at);
/* Returns the bytes that filling the result handles at a time, including whole blocks. */
size_t kv__result_cost(const struct kv__result *res);

/* ---- reading ---- */

/* Returns how many pieces from number `from` on may be read together. */
uint32_t kv__piece_portion(const struct kv__result *res, uint32_t from, uint32_t most);
/* Returns the reads for such a portion. They and the buffers for their blocks are one allocation, which the caller
 * frees. */
struct log_read *kv__piece_reads(const struct kv__result *res, uint32_t from, uint32_t n,
                                 void (*done)(struct log_read *r, int err), void *arg);
/* Must follow each successful read. Returns 0, or KV__INVALID_BLOCK and that block, unless `invalid` is NULL. */
int kv__piece_finish(const struct kv__result *res, uint32_t number, const struct log_read *read, fs_expand_fn *expand,
                     struct node_range *invalid);
/* Does all that for the pieces from number `from` on, with a function that returns 0 or an error at once. */
typedef int kv__read_fn(void *ctx, struct node_range range, uint8_t *out);
int kv__result_fill(const struct kv__result *res, uint32_t from, fs_expand_fn *expand, kv__read_fn *read, void *ctx);

/* ---- a result with gaps, as it is stored in a row ---- */

/* Returns the length of the list of pieces that kv__draft_seal() appends. */
size_t kv__draft_list_bytes(const struct kv__result *res);
/* Zeroes the gaps, and appends their description to res->data. */
void kv__draft_seal(struct kv__result *res);
/* Restores the data and the pieces. Returns 0 or QE_FRAME. */
int kv__draft_open(struct slice draft, struct kv__result *res);

#endif
