/* packed.h - operations whose file data is compressed (fs/data/pack.h). */
#ifndef QFS_KV_PROTO_PACKED_H
#define QFS_KV_PROTO_PACKED_H

#include "kv/kv.h"

/* Owns the bytes of a packed operation. It starts as a zeroed struct. */
struct kv__packer {
    struct buf stored, table, chunk;
};

/* Packs a WRITE, a REWRITE or the writes of a LEASE_STREAM where that pays, and returns any other operation as it is.
 * `compress` may be NULL. The result borrows from `op` and `packer`. */
struct kv_op kv__pack(struct kv__packer *packer, fs_compress_fn *compress, const struct kv_op *op);
void kv__packer_free(struct kv__packer *packer);

/* The operation is valid only during the call. */
typedef void kv__packed_fn(void *arg, const struct kv_op *packed);
struct kv__packing;
/* Offloads kv__pack(), and borrows the operation's bytes meanwhile. The result frees itself after `done`. It is NULL if
 * the caller must call kv__pack() instead. */
struct kv__packing *kv__packing_start(struct clock *clock, fs_compress_fn *compress, const struct kv_op *op,
                                      kv__packed_fn *done, void *arg);
/* Accepts NULL. */
void kv__packing_cancel(struct kv__packing *packing);

/* Returns how much longer the data of a decoded operation is when it is plain, including that of streamed writes. */
size_t kv__packed_savings(const struct kv_op *op);

#endif
