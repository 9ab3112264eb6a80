/* copies.h - the replicated inputs of placement: the settings, and the role and state of each member.
 *
 *     COPIES                   u32 copies, u32 min, u32 out_after_s, u32 recorded, kv_parity_encode(), and from
 *                              LEVEL_0_13 u32 volume_parities; the last three are left out if only zeros would follow
 *     COPIES 'p'               from LEVEL_0_14, struct kv__parity_choice as two bytes
 *     COPIES 'r'               from LEVEL_0_15, empty; the reserve for parity is waived
 *     MEMBER_FLAGS  ordered id u8 flags, u32 seconds of silence, and from LEVEL_0_11 u64 capacity and u64 disk bytes;
 *                              from LEVEL_0_12, text16 zone; each is left out if only zeros would follow
 *
 * A cluster without the first row has the default settings. A member without a row has no flags. */
#ifndef QFS_KV_STORE_COPIES_H
#define QFS_KV_STORE_COPIES_H

#include "kv/kv.h"

enum { MEMBER_WITNESS = 1, MEMBER_OUT = 2, MEMBER_DRAINING = 4, MEMBER_FLAGS_ALL = 7 };

/* As in struct node_report. Both are 0 if they are not known. */
struct member_space {
    uint64_t capacity, disk_bytes;
};

struct kv_copies kv__copies_load(const struct omap *map);
unsigned kv__member_flags(const struct omap *map, uint64_t id);
uint32_t kv__member_silence(const struct omap *map, uint64_t id);
struct member_space kv__member_space(const struct omap *map, uint64_t id);
/* The name is empty if the member has none, and is valid until the map changes. */
struct slice kv__member_zone(const struct omap *map, uint64_t id);
/* Returns the lowest id above `after` that has a row, or 0. */
uint64_t kv__member_flagged_after(const struct omap *map, uint64_t after);

/* The leader gives the flags in `mask` the values in `flags`. A mask of all flags deletes the rest of the row. */
static inline struct kv_op kv__op_member_mark(uint64_t id, unsigned mask, unsigned flags)
{
    return (struct kv_op){.code = KV_MEMBER_MARK, .ino = id, .mode = mask, .flags = flags};
}

/* The leader records for how long a member has been silent, so that restarts do not postpone its repair. */
static inline struct kv_op kv__op_member_silent(uint64_t id, uint32_t seconds)
{
    return (struct kv_op){.code = KV_MEMBER_SILENT, .ino = id, .len = seconds};
}

/* The leader records a member's space, so that df counts it even if the member is away after a restart of all nodes. */
static inline struct kv_op kv__op_member_space(uint64_t id, struct member_space space)
{
    return (struct kv_op){.code = KV_MEMBER_SPACE, .ino = id, .off = space.capacity, .len = space.disk_bytes};
}

/* The leader records the number that `auto` stands for. Setting the copies again clears it. */
static inline struct kv_op kv__op_copies_record(uint32_t copies)
{
    return (struct kv_op){.code = KV_COPIES_RECORD, .len = copies};
}

struct kv__parity_choice {
    bool is_declined; /* The owner has turned parity off. */
    uint8_t voters;   /* for which volume_parities was chosen; 0: the present ones */
};
enum { KV__PARITY_UNCHOSEN = UINT8_MAX }; /* in place of the voters, after kv_op_parity_by_default() */
struct kv__parity_choice kv__parity_choice(const struct omap *map);

/* From LEVEL_0_14, the leader records the number of voters, and the P of parity volumes for them. */
static inline struct kv_op kv__op_parity_record(uint8_t voters, uint8_t parities)
{
    return (struct kv_op){.code = KV_COPIES_RECORD, .len = ((uint64_t)voters << 8 | parities) << 32};
}

/* From LEVEL_0_15, the leader records the result of budget_should_waive(). An upgrade begins with the waiver. */
#define KV__RECORD_RESERVE (UINT64_C(1) << 48)
static inline struct kv_op kv__op_reserve_record(bool is_waived)
{
    return (struct kv_op){.code = KV_COPIES_RECORD, .len = KV__RECORD_RESERVE | is_waived};
}
bool kv__reserve_is_waived(const struct omap *map);
void kv__reserve_waive(struct omap *map, bool is_waived);

/* Executes PARITY_* or COPIES_RECORD by the rules of a level. */
int kv__parity_exec(struct omap *map, const struct kv_op *op, enum format_level level);
/* Executes COPIES_SET, COPIES_RECORD, PARITY_*, or one of the operations MEMBER_*. Returns 0 or -EINVAL. */
int kv__copies_exec(struct omap *map, const struct kv_op *op);

#endif
