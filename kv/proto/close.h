/* close.h (public) - a close hint of the change feed (feed.h) that travels with a rename or removal. */
#ifndef QFS_KV_PROTO_CLOSE_H
#define QFS_KV_PROTO_CLOSE_H

#include "kv/proto/ops.h"

/* Beside KV_HELD_OPEN: a writer has closed the file NAME, and no FEED_CLOSED will report that. */
#define KV_JUST_CLOSED 0x40U

static inline bool kv_carries_close(const struct kv_op *op)
{
    return op->code == KV_RENAME ? op->mode & KV_JUST_CLOSED : op->code == KV_UNLINK && op->flags & KV_JUST_CLOSED;
}

#endif
