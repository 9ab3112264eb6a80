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
/* Returns how much longer the data of a decoded operation is when it is plain, including that of streamed writes. */
size_t kv__packed_savings(const struct kv_op *op);

#endif
