/* feature_ops.h - the operations that a client of the workload adds for the features of a run. They are recorded in
 * its history, so the replay of the log checks their replies. */
#ifndef QFS_SIM_FEATURE_OPS_H
#define QFS_SIM_FEATURE_OPS_H

#include "kv/proto/feed.h"
#include "sim/workload/feature.h"
#include "sim/check/history.h"

/* The state of one life of a client. Zero all but the first three fields. */
struct sim_feature_user {
    struct sim_features *features;
    struct prng rng;
    bool mount;
    struct kv_feed_cursor cursor;
    bool prepared;
    uint64_t pin;               /* the session that has pinned the tree, or 0 */
    struct kv_file_range range; /* data that the last scan has found */
    uint64_t unnamed;           /* a file from KV_TMPFILE, or 0 */
    uint64_t protected;         /* an inode with FS_FLAGS_PROTECTING, or 0 */
    uint64_t lock_requests;
    struct {
        uint64_t dir, ino, version; /* ino is 0 if there is none */
    } saved;                        /* the file that the next KV_DISPLACE expects */
};

/* What an operation may refer to. */
struct sim_feature_args {
    uint64_t session, file, dir, members;
    struct slice name;
    struct buf *data; /* storage for the operation's data */
};

/* Returns false if it is the turn of the ordinary workload. */
bool sim_feature_op(struct sim_feature_user *u, const struct sim_feature_args *args, struct kv_op *op);
void sim_feature_reply(struct sim_feature_user *u, const struct sim_record *r, const struct kv_reply *reply);

#endif
