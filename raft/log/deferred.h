/* deferred.h - the pages of a batch that the disk's thread builds (base/work.h).
 *
 * These are the pages that lie wholly inside a large record. The batch leaves them empty, and keeps a reference to the
 * record's bytes. Every page with a header or with padding is built on the loop. */
#ifndef QFS_RAFT_LOG_DEFERRED_H
#define QFS_RAFT_LOG_DEFERRED_H

#include "raft/log/log_priv.h"

/* Like raft__batch_add(), for the bytes of `source` from `off` on. `source` may be NULL if the record is empty. */
uint32_t raft__deferred_add(struct batch *b, const struct record *r, struct blob *source, uint32_t off);
/* Like raft__batch_seal(), but it keeps `padded` bytes after the stream (patch.h). */
void raft__deferred_seal(struct batch *b, uint32_t padded, enum page_kind kind, uint64_t number, uint32_t first,
                         struct batch_head *h);
/* Returns the work for the write of b->mem, if it needs any. */
struct byte_work raft__deferred_work(struct batch *b);
/* Like raft__stream_get(). It may be called during the write. `deferred` may be NULL. */
void raft__deferred_get(const struct deferred *deferred, const uint8_t *pages, uint32_t pos, uint8_t *to, uint32_t n);
/* Must follow the end of the write. */
void raft__deferred_free(struct batch *b);

#endif
