/* copies.h - how many members keep each byte, and where the data is now. Included by kv.h.
 *
 * A client passes the operations below to kv_call(). To remove a member, it starts a drain,
 * polls the status until the member's `held_bytes` is 0, and sends KV_ADMIN_REMOVE. The leader refuses that with -EBUSY
 * while the member has a last copy; KV_ADMIN_REMOVE_FORCED skips the check. */
#ifndef QFS_KV_PROTO_COPIES_H
#define QFS_KV_PROTO_COPIES_H

#include "kv/proto/ops.h"
#include "raft/raft.h"

/* Values of `copies` besides the numbers from 1 to RAFT_PEERS_MAX. */
#define KV_COPIES_ALL  0u   /* every storage member; the default */
#define KV_COPIES_AUTO 255u /* as recorded; until then three, or a majority of the voters if that is more */

#define KV_OUT_AFTER_DEFAULT_S 1800u
#define KV_OUT_AFTER_MAX_S     (366u * 24 * 3600)

#define KV_PARITY_AFTER_DEFAULT_S (7u * 24 * 3600)
#define KV_PARITY_AFTER_MAX_S     (3660u * 24 * 3600)

/* Old bands get K data columns and P parity columns. All fields are 0 while that is off. */
struct kv_parity {
    bool on;
    uint32_t columns; /* K, as far as there are members for it; 0: the K that gives the most space */
    uint32_t after_s; /* the age from which a band is coded */
    /* If this is 0, all data is coded, and P is one less than the copies. Otherwise it is P, and only the data of
     * parity volumes is coded. */
    uint32_t volume_parities;
};

struct kv_copies {
    uint32_t copies;
    uint32_t min;         /* New data is refused with ENOSPC rather than kept on fewer members. The default is 1. */
    uint32_t out_after_s; /* A member that is silent for this long is out, and its data is copied again. */
    uint32_t recorded;    /* the number that KV_COPIES_AUTO stands for; 0 until the leader has recorded it */
    struct kv_parity parity;
};

enum { KV_COPIES_SET_COPIES = 1, KV_COPIES_SET_MIN = 2, KV_COPIES_SET_OUT_AFTER = 4, KV_COPIES_SET_ALL = 7 };
/* With this flag, the operation has no effect if any setting has been stored before. */
#define KV_COPIES_SET_IF_UNSET 8u

/* Returns NULL if the settings are valid, and otherwise the rule that they break. */
const char *kv_copies_problem(const struct kv_copies *settings);
/* Returns the number of copies that the settings ask for. It is at most the number of storage members. */
uint32_t kv_copies_effective(const struct kv_copies *settings, uint32_t voters, uint32_t storage_members);

/* Returns P if so many copies are in effect. Columns without any parity would be less safe than a single copy. */
uint32_t kv_parity_columns(const struct kv_parity *parity, uint32_t copies);
/* Returns the P with which parity volumes survive as many failures as the voters do. */
uint32_t kv_volume_parities(uint32_t voters, uint32_t copies);

/* Changes the settings that `which` selects. It fails with -EINVAL if kv_copies_problem() rejects the result. */
static inline struct kv_op kv_op_copies_set(const struct kv_copies *settings, uint32_t which)
{
    return (struct kv_op){.code = KV_COPIES_SET,
                          .flags = which,
                          .len = settings->copies,
                          .mode = settings->min,
                          .off = settings->out_after_s};
}

/* It fails like the operation above. While parity stays on, it keeps `volume_parities`. */
static inline struct kv_op kv_op_parity_set(struct kv_parity parity)
{
    return (struct kv_op){.code = KV_PARITY_SET, .flags = parity.on, .mode = parity.columns, .off = parity.after_s};
}

/* The same with `volume_parities`. */
static inline struct kv_op kv_op_parity_scope(struct kv_parity parity)
{
    struct kv_op op = kv_op_parity_set(parity);
    op.code = KV_PARITY_SCOPE;
    op.len = parity.volume_parities;
    return op;
}

/* These leave out `volume_parities`, which each format has at its end. */
void kv_parity_encode(struct kv_parity parity, struct buf *out);
struct kv_parity kv_parity_decode(struct reader *in);

/* Starts or cancels moving all data away from a member. It can be repeated. It fails with -ENOENT if there is no such
 * member, and with -EPERM if no other storage member would remain. */
static inline struct kv_op kv_op_member_drain(uint64_t member, bool start)
{
    return (struct kv_op){.code = KV_MEMBER_DRAIN, .ino = member, .flags = start};
}

/* The reply's DATA is for kv_copies_status_decode(). */
static inline struct kv_op kv_op_copies_status(void) { return (struct kv_op){.code = KV_COPIES_STATUS}; }

enum kv_member_state { KV_MEMBER_IN, KV_MEMBER_OUT, KV_MEMBER_DRAINING };

/* Why data does not move. */
enum kv_stuck {
    KV_STUCK_NOT,
    KV_STUCK_SPACE,   /* the other members are too full */
    KV_STUCK_MEMBERS, /* too few storage members are reachable, or fewer than `min` would remain */
    KV_STUCK_SOURCE,  /* no member that has the data is reachable */
    KV_STUCK_STALLED, /* the member that is to fetch the data makes no progress */
};

struct kv_member_copies {
    uint64_t id;
    bool witness, reachable;
    bool stalled; /* It has stopped fetching the data that it was assigned. */
    enum kv_member_state state;
    enum kv_stuck stuck;
    uint64_t held_bytes;      /* live data that the cluster relies on it for, or has assigned to it */
    uint64_t last_copy_bytes; /* live data that no other member is known to have */
    uint64_t disk_bytes;      /* These two are 0 while it is unreachable. */
    uint64_t free_bytes;
};

struct kv_parity_status {
    uint32_t columns;       /* the K that old bands get now; 0: they get copies */
    uint64_t coded_bytes;   /* live data whose keepers have columns */
    uint64_t pending_bytes; /* live data that is due for another code or for copies, or is getting them */
    uint64_t saved_bytes;   /* on all disks together, compared with copies */
    uint64_t marked_bytes;  /* live data of parity volumes, whether it is coded or not */
    enum kv_stuck stuck;    /* why the pending data makes no progress */
};

struct kv_copies_status {
    struct kv_copies settings;
    bool placing;       /* Data is assigned to members. Otherwise every member keeps everything. */
    uint32_t effective; /* see kv_copies_effective() */
    uint32_t survives;  /* how many more members can lose their disks now without any loss of data */
    uint64_t bytes_by_copies[RAFT_PEERS_MAX + 1]; /* live data, by its number of reachable copies */
    uint64_t moving_bytes;                        /* still to be copied for repairs, drains and rebalancing */
    uint64_t move_rate;                           /* bytes per second, recently */
    uint64_t short_bytes;                         /* lacks a copy; excludes fresh writes and mere moves */
    uint64_t size_bytes, avail_bytes;             /* see budget_df() */
    uint64_t bands;
    enum kv_stuck stuck;  /* why some repair or move cannot finish; `move_rate` is then 0 */
    bool reports_pending; /* The members have just started, so copies may exist that are not counted yet. */
    struct kv_parity_status parity;
    uint32_t nmembers;
    struct kv_member_copies members[RAFT_PEERS_MAX];
};

void kv_copies_status_encode(const struct kv_copies_status *status, struct buf *out);
/* Returns 0 or QE_FRAME. */
int kv_copies_status_decode(struct slice in, struct kv_copies_status *out);
/* Returns NULL if there is no such member. */
const struct kv_member_copies *kv_copies_member(const struct kv_copies_status *status, uint64_t id);

#endif
