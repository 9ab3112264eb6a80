/* forks.h - the clusters from which `recover` has made this one (struct kv_fork).
 *
 *   key            value
 *   y | cluster    the encoded fork */
#ifndef QFS_KV_STORE_FORKS_H
#define QFS_KV_STORE_FORKS_H

#include "kv/kv.h"

struct kv__store;

void kv__fork_exec(struct kv__store *st, const struct kv_op *op, uint64_t index);
/* Finds the encoded fork, which borrows from the map. Returns 0 or -ENOENT. */
int kv__fork_get(const struct omap *map, uint64_t cluster, struct slice *out);

#endif
