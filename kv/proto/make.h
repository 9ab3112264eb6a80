/* make.h - constructors for the operations that give a general field of struct kv_op a special meaning. */
#ifndef QFS_KV_PROTO_MAKE_H
#define QFS_KV_PROTO_MAKE_H

#include "kv/proto/ops.h"

static inline struct kv_op kv_op_rewrite(uint64_t ino, uint64_t offset, uint64_t fingerprint)
{
    return (struct kv_op){.code = KV_REWRITE, .ino = ino, .off = offset, .off2 = fingerprint};
}

static inline struct kv_op kv_op_lock_poll(uint64_t session, uint64_t known_digest, bool may_wait)
{
    return (struct kv_op){.code = KV_LOCK_POLL, .off = session, .off2 = known_digest, .flags = may_wait};
}

static inline struct kv_op kv_op_lease_rescued(uint64_t stream, uint64_t files, uint64_t changes)
{
    return (struct kv_op){.code = KV_LEASE_RESCUED, .off = stream, .off2 = files, .len = changes};
}

#endif
