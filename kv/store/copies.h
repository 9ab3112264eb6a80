/* copies.h - the replicated inputs of placement: the settings, and the role and state of each member.
 *
 *     COPIES                   u32 copies, u32 min, u32 out_after_s, and u32 recorded unless it is 0
 *     MEMBER_FLAGS  ordered id u8 flags
 *
 * A cluster without the first row has the default settings. A member without a row has no flags. */
#ifndef QFS_KV_STORE_COPIES_H
#define QFS_KV_STORE_COPIES_H

#include "kv/kv.h"

enum { MEMBER_WITNESS = 1, MEMBER_OUT = 2, MEMBER_DRAINING = 4, MEMBER_FLAGS_ALL = 7 };

struct kv_copies kv__copies_load(const struct omap *map);
unsigned kv__member_flags(const struct omap *map, uint64_t id);
/* Returns the lowest id above `after` that has flags, or 0. */
uint64_t kv__member_flagged_after(const struct omap *map, uint64_t after);

/* The leader gives the flags in `mask` the values in `flags`. */
static inline struct kv_op kv__op_member_mark(uint64_t id, unsigned mask, unsigned flags)
{
    return (struct kv_op){.code = KV_MEMBER_MARK, .ino = id, .mode = mask, .flags = flags};
}

/* The leader records the number that `auto` stands for. Setting the copies again clears it. */
static inline struct kv_op kv__op_copies_record(uint32_t copies)
{
    return (struct kv_op){.code = KV_COPIES_RECORD, .len = copies};
}

/* Executes COPIES_SET, COPIES_RECORD, MEMBER_DRAIN or MEMBER_MARK. Returns 0 or -EINVAL. */
int kv__copies_exec(struct omap *map, const struct kv_op *op);

#endif
