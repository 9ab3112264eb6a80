/* last_whole.h - the last scheduled snapshot that each voter has whole, while it lacks newer data. From LEVEL_0_9.
 *
 * Such a snapshot is all that `recover` is sure to get from that voter alone, so the schedule does not delete it. The
 * leader maintains the rows (kv/server/snapshots/last_whole.h).
 *
 *   key           value
 *   X | member    u32 id of the snapshot */
#ifndef QFS_KV_STORE_LAST_WHOLE_H
#define QFS_KV_STORE_LAST_WHOLE_H

#include "kv/kv.h"

#define KV__DUE_LAST_WHOLE (UINT64_C(1) << 63) /* in the OFF2 of SNAPSHOT_DUE */

struct kv__last_whole {
    uint64_t member;
    uint32_t snapshot; /* 0: none */
};

static inline struct kv_op kv__op_last_whole(struct kv__last_whole row)
{
    return (struct kv_op){.code = KV_SNAPSHOT_DUE, .off = row.member, .off2 = KV__DUE_LAST_WHOLE | row.snapshot};
}

void kv__last_whole_exec(struct omap *map, const struct kv_op *op);
uint32_t kv__last_whole_of(const struct omap *map, uint64_t member);
/* Replaces *row, which starts zeroed, with that of the next member. Returns false at the end. */
bool kv__last_whole_next(const struct omap *map, struct kv__last_whole *row);
bool kv__is_last_whole(const struct omap *map, uint32_t snapshot);

#endif
