/* txn.h - transactions: what their files share. Private to kv/ and its tests.
 *
 * The answer to a transaction is remembered like every other one, in a row of the map, but the contents that its GETs
 * found may be too many bytes for a row, and are in the log anyway. So the row holds a *draft*: results whose values
 * are lists of pieces. Whoever answers turns it into the reply by fetching the bytes. */
#ifndef QFS_KV_TXN_H
#define QFS_KV_TXN_H

#include "kv/store/query.h"

/* In a draft, this kind of piece is like FS_PIECE_LOG, and fs_pack_encode() follows. */
enum { KV__PIECE_PACKED = FS_PIECE_LOG + 1 };

/* A draft's reply, with gaps where bytes of the log belong: they are res->pieces. 0 or QE_FRAME. */
int kv__txn_reply(const struct kv_reply *draft, struct kv__result *res);
/* The same, but a file that still has the version that was read gives its current pieces. Defragmentation may have
 * replaced those in the draft. */
int kv__txn_reply_current(const struct kv_reply *draft, const struct kv__store *st, struct kv__result *res);
/* The same, but those GETs say QE_GONE. */
int kv__txn_reply_gone(const struct kv_reply *draft, struct kv__result *res);

/* Unless the end keeps them, it takes back all changes and events since the beginning. These do not nest. */
struct kv__undo {
    struct omap *map;
    struct kv__history_mark events, feed;
};
struct kv__undo kv__undo_begin(struct kv__store *st);
void kv__undo_end(struct kv__store *st, struct kv__undo undo, bool keep);

/* kv/txn_exec.c: executes or leaves undecided; r->data lives until the next one. False: undecided. */
bool kv__txn_exec(struct kv__store *st, const struct kv_op *op, const struct fs_ctx *ctx, uint64_t index,
                  const uint8_t *entry, struct kv_reply *r);
/* How a condition stands on the map: 1 it holds, 0 it does not, an error of the key, or KV__IN_LOG: only the bytes in
 * the log can tell. *attr is set where the key exists. */
int kv__txn_condition(const struct kv__store *st, const struct kv_cond *c, struct fs_attr *attr);

#endif
