/* recovery.h - the protocol for losing members and taking them back. Included by kv.h. */
#ifndef QFS_KV_PROTO_RECOVERY_H
#define QFS_KV_PROTO_RECOVERY_H

#include "kv/proto/ops.h"
#include "raft/raft.h"

/* ---- files at risk ---- */

/* Lists one page of the files and snapshots that have data on none of the `remaining` members. The position is empty at
 * first. The reply's DATA is the next position as a text16, which is empty at the end, and then the records. */
static inline struct kv_op kv_op_at_risk(const struct band_members *remaining, struct slice position)
{
    struct slice ids = slice_of(remaining->ids, remaining->n * sizeof *remaining->ids);
    return (struct kv_op){.code = KV_AT_RISK, .name = position, .data = ids};
}

/* Since 0.5.0, DATA may instead be ascending ranges of the log (u64 index, u32 offset, u32 length) and a final zero
 * byte. The reply then lists what refers to them, with a record of 0 bytes for each further name of a file. */
#define KV_RANGE_BYTES 16u

/* Files come first. Consecutive records may name the same file, and any two the same snapshot. */
struct kv_at_risk {
    bool is_snapshot;
    uint64_t id;    /* the inode number, or the snapshot's id */
    uint64_t bytes; /* of a file */
    struct slice name;
};

void kv_at_risk_encode(const struct kv_at_risk *record, struct buf *out);
/* Returns false at the end of the input, or with in->bad set if it is malformed. */
bool kv_at_risk_next(struct reader *in, struct kv_at_risk *out);

/* ---- forks ---- */

#define KV_FORK_RUNS 16u

/* The point at which `recover` has continued the log of a former cluster. Both clusters use the later indexes, for
 * different entries. */
struct kv_fork {
    uint64_t cluster;   /* the former one */
    uint64_t committed; /* the entries up to here were known to be committed */
    uint64_t last;      /* the last entry that was taken over */
    uint64_t next_term; /* the first term of the new cluster */
    uint32_t nruns;
    struct raft_run runs[KV_FORK_RUNS]; /* the terms of the newest entries up to `last`, ascending */
};

/* Returns whether the new cluster's log has this committed entry of the former cluster, and so all before it. */
bool kv_fork_includes(const struct kv_fork *fork, uint64_t index, uint64_t term);
void kv_fork_encode(const struct kv_fork *fork, struct buf *out);
bool kv_fork_decode(struct slice in, struct kv_fork *out);

/* The reply's DATA is the fork from that cluster. It fails with -ENOENT if this cluster does not descend from it. */
static inline struct kv_op kv_op_fork_get(uint64_t cluster)
{
    return (struct kv_op){.code = KV_FORK_GET, .off = cluster};
}

/* Returns the log entry that records a fork. It also voids all confirmations of bands, so that no member drops data
 * until living holders have confirmed it, and it ends all drains and the state `out`. */
struct blob *kv_fork_entry(const struct kv_fork *fork, int64_t wall);

/* ---- the state of a node that is not running (kv/store/cluster/offline.c) ---- */

struct kv_offline;

/* Loads the newest checkpoint, blocking. Returns 0 or a negative error. */
int kv_offline_open(struct log *log, struct kv_offline **out);
void kv_offline_free(struct kv_offline *state);
/* Applies the log's next entry, of any kind. Returns -EAGAIN if it has to be fetched first. */
int kv_offline_apply_cached(struct kv_offline *state, struct log *log, uint64_t index);
int64_t kv_offline_time(const struct kv_offline *state); /* of the last command, in nanoseconds since 1970 */
bool kv_offline_is_witness(const struct kv_offline *state, uint64_t id);
enum format_level kv_offline_level(const struct kv_offline *state);
/* Lists the live file data in log order. */
void kv_offline_ranges(const struct kv_offline *state, log_range_fn *emit, void *ctx);
void kv_offline_entry_ranges(const struct kv_offline *state, uint64_t index,
                             void (*emit)(void *ctx, uint32_t off, uint32_t len), void *ctx);
/* Returns whether members may have dropped data. */
bool kv_offline_has_bands(const struct kv_offline *state);
/* Returns false if no band contains the index. */
bool kv_offline_band(const struct kv_offline *state, uint64_t index, struct band *out);
bool kv_offline_fork(const struct kv_offline *state, uint64_t cluster, struct kv_fork *out);
/* Appends the records of all files and snapshots with lost data. `lost` counts the lost bytes of a range. */
void kv_offline_at_risk(const struct kv_offline *state, uint32_t (*lost)(void *ctx, struct fs_loc loc, uint32_t len),
                        void *ctx, struct buf *records);

#endif
