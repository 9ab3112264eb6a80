/* space.h - the leader's decision whether a change fits on the disks.
 *
 * Space that fallocate has reserved is free on the disks, but only writes to allocated ranges may use it. */
#ifndef QFS_KV_SERVER_SPACE_H
#define QFS_KV_SERVER_SPACE_H

#include "kv/server/server.h"

/* Returns the bytes that new files can still use. */
uint64_t kv__space_available(struct kv_server *s);

/* Returns the bytes that df reports as available. A reservation of that size is granted. */
uint64_t kv__space_offered(struct kv_server *s);

/* Returns how much more free space a refused change needs, not counting the changes in flight. */
uint64_t kv__space_shortfall(struct kv_server *s, const struct kv_op *op);

/* Returns -ENOSPC if the change must be refused, otherwise 0. `bytes` is its encoded size. */
int kv__space_admit(struct kv_server *s, const struct kv_op *op, size_t bytes);

#endif
