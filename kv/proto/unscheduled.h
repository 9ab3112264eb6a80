/* unscheduled.h (public) - the protocol of volumes without scheduled snapshots. See fs/snapshots/omitted.h. */
#ifndef QFS_KV_PROTO_UNSCHEDULED_H
#define QFS_KV_PROTO_UNSCHEDULED_H

#include "kv/kv.h"

enum {
    /* In the FLAGS of VOLUME_CREATE_WITH, QUOTA_SET or QUOTA_IMPORT, this sets the option. In the MODE of the last two,
     * it removes it. It differs from each FS_LIMIT_*, and no list of quotas has it. */
    KV_UNSCHEDULED = 16,
    /* With this flag, VOLUME_LIST returns the u64 ids of all volumes after INO that have the option. If INO has the tag
     * of a snapshot, it returns those that the snapshot omits. KV_VOLUME_ONLY_ONE limits it to the id INO + 1. */
    KV_VOLUME_UNSCHEDULED = 32,
};

/* A scan of a snapshot that omits such a volume reports KV_SNAPSHOT_EXCLUDED_XATTR with this value. A rollback by an
 * earlier release therefore leaves the volume alone too. */
#define KV_EXCLUDED_BY_SCHEDULE "scheduled"

/* Asks about the volume `only`, or about all if that is 0. `tag` is a snapshot's, or 0 for the current option. */
static inline struct kv_op kv_op_unscheduled(uint64_t only, uint64_t tag)
{
    return (struct kv_op){.code = KV_VOLUME_LIST,
                          .ino = (only ? only - 1 : 0) | tag,
                          .flags = KV_VOLUME_UNSCHEDULED | (only ? KV_VOLUME_ONLY_ONE : 0)};
}

/* Returns whether the reply has the volume. */
static inline bool kv_unscheduled_has(struct slice ids, uint64_t volume)
{
    for (struct reader in = reader_of(ids); reader_left(&in) >= sizeof volume;)
        if (get_u64(&in) == volume) return true;
    return false;
}

#endif
