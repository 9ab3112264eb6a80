/* eras.h - the recent eras of the log (kv/proto/era.h), from LEVEL_0_6.
 *
 *   key          value, as ordered integers (base/cursor.h)
 *   j            the current era: number, last index, oldest known number, first wall time, first cluster time
 *   j | number   an earlier era: id, last index
 *
 * Cluster time stands still while no leader runs, and wall time does not. A new era begins when the two have moved
 * apart. From LEVEL_0_7, one begins with each leader too, because a lone node can restart from older disks faster than
 * the clocks show. One also begins every ten minutes, because a virtual machine that is reverted with its memory may
 * continue both clocks. The id is a hash of the era's first timestamps. */
#ifndef QFS_KV_STORE_ERAS_H
#define QFS_KV_STORE_ERAS_H

#include "kv/proto/era.h"

#define KV_ERAS_MAX 16384u

struct kv__store;

struct kv__era {
    struct kv_moment latest;
    uint64_t oldest; /* The moments of earlier eras count as lost. */
    uint64_t wall, cluster_time;
};

struct kv__era kv__era_current(const struct kv__store *st); /* It is zeroed before the first one. */
void kv__eras_batch_begins(struct kv__store *st, uint64_t index);
/* Disowns all earlier moments, which stops every mount. It is for a command that takes the tree back in time. */
void kv__eras_forget(struct kv__store *st);
int kv__eras_check(const struct kv__store *st, const struct kv_op *op);

#endif
