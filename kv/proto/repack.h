/* repack.h (public) - REPACK_STEP, which brings a few MiB of existing files to the setting for compression.
 *
 * DATA has the u64 inode numbers of files, and OFF is the offset in the first of them. The leader keeps nothing between
 * two steps, and repeating one is harmless. The reply's DATA is a struct kv_repack_result. */
#ifndef QFS_KV_PROTO_REPACK_H
#define QFS_KV_PROTO_REPACK_H

#include "base/base.h"

/* With this flag, the leader reads samples, changes nothing, and continues despite any obstacle but the last. */
enum { KV_REPACK_DRY_RUN = 1 };

/* The values of both enums are part of the client protocol. */
enum kv_repack_obstacle {
    KV_REPACK_FREE,
    KV_REPACK_SPACE,
    KV_REPACK_SNAPSHOTS, /* There is no space for the old data that they would retain. */
    KV_REPACK_MEMORY,
    KV_REPACK_BACKUP,
    KV_REPACK_MEMBER, /* It is off or full, so the new data could have fewer copies than the old. */
    KV_REPACK_STANDBY,
    KV_REPACK_OBSTACLES,
};

/* Each is a number of bytes. */
enum kv_repack_count {
    KV_REPACK_REWRITTEN,
    KV_REPACK_BEFORE, /* the stored length of those */
    KV_REPACK_AFTER,
    KV_REPACK_NEEDED,   /* how much more the disks hold until the present snapshots are gone */
    KV_REPACK_EXAMINED, /* A repeated step counts this and the following ones again. */
    KV_REPACK_SHARED,
    KV_REPACK_CHANGED, /* not rewritten, because a program has written there meanwhile */
    KV_REPACK_UNREADABLE,
    KV_REPACK_COUNTS,
};

struct kv_repack_result {
    bool packs;          /* the setting */
    uint64_t files, off; /* The next step omits so many files, and has this OFF. After an obstacle, repeat this one. */
    uint64_t obstacle, member;
    uint64_t allowance; /* the space that is available for KV_REPACK_NEEDED */
    uint64_t counts[KV_REPACK_COUNTS];
};

void kv_repack_encode(const struct kv_repack_result *result, struct buf *out);
bool kv_repack_decode(struct slice data, struct kv_repack_result *out);

#endif
