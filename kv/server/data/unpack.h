/* unpack.h - offloads the decompression of the pieces that a server has read (base/work.h). */
#ifndef QFS_KV_SERVER_UNPACK_H
#define QFS_KV_SERVER_UNPACK_H

#include "kv/server/server.h"

/* A read that has succeeded. The result and the read must stay as they are until `done` is called. */
struct kv__unpack {
    struct kv_server *server;
    const struct kv__result *res;
    uint32_t number; /* of the piece */
    struct log_read *read;
    void (*done)(struct log_read *read, int err);
};

/* Does what kv__lost_finish_piece() does, and calls `done`, perhaps before it returns. The work is in the list
 * `pending` meanwhile. */
void kv__unpack_start(struct list *pending, const struct kv__unpack *piece);
/* Their `done` is never called. */
void kv__unpack_cancel_all(struct list *pending);

#endif
