/* place_plan.h - the placement policy: a function from the members and the bands to the next operations on bands.
 *
 * It keeps no state between rounds, so a new leader continues where the last one stopped. The safety of the data does
 * not depend on it, because no member drops a band before its new holders have confirmed it (raft/band.h). A round does
 * the following, in this order:
 *
 *   1. It cuts new bands from the open range.
 *   2. It sheds: if a member has no space for bands that wait for an absent holder, they go to the other holders alone.
 *   3. It mends bands that have the wrong holders, those with the fewest copies first.
 *   4. It deletes empty bands and merges small ones.
 *   5. If no mending is waiting, it rebalances.
 *
 * Space is counted in live bytes. A member's *room* is its capacity, less its bands and a reserve. The reserve takes
 * the data that passes through its log on the way to other members. */
#ifndef QFS_KV_SERVER_PLACE_PLAN_H
#define QFS_KV_SERVER_PLACE_PLAN_H

#include "kv/proto/copies.h"

#define PLAN_BAND_BYTES_MAX (UINT64_C(1) << 30)
#define PLAN_ACTIONS_MAX    64u

/* A set of positions in plan_input.members. */
typedef uint16_t plan_set;
static inline plan_set plan_one(unsigned member) { return (plan_set)(1u << member); }
static inline unsigned plan_first(plan_set set) { return (unsigned)__builtin_ctz(set); }
static inline unsigned plan_count(plan_set set)
{
    unsigned count = 0;
    for (; set; set &= (plan_set)(set - 1)) count++;
    return count;
}
#define plan_for_each(member, set)                                                                                     \
    for (unsigned rest_ = (set), member; rest_ && ((member) = plan_first((plan_set)rest_), true); rest_ &= rest_ - 1)

struct plan_member {
    uint64_t id;
    bool voter, witness, out, draining;
    bool reachable;
    bool present;         /* It was reachable in the last few seconds, so its space still counts. */
    bool complete;        /* It is reachable, follows the log, and lacks no data that the cluster relies on it for. */
    uint64_t capacity;    /* the live bytes that it could store in all */
    uint64_t disk_bytes;  /* the size of its disks; 0 until it has reported */
    uint64_t lost_bytes;  /* live data that it should have, and of which it found no copy */
    uint64_t drain_index; /* The cluster may rely on it for unsettled data up to this index. */
};

struct plan_band {
    uint64_t first, last, bytes;
    plan_set holders, confirmed, keepers;
    plan_set copies;  /* see band_copies() */
    plan_set excused; /* those of them that lack ranges of which they found no copy */
    bool proven;      /* Some generation has settled. Until then, every member keeps the band. */
    bool settled;
    bool departed; /* It has a holder that is no longer a member. */
    bool stale;    /* for the caller */
};

struct plan_input {
    struct kv_copies settings;
    uint32_t nmembers;
    struct plan_member members[RAFT_PEERS_MAX];
    const struct plan_band *bands; /* ascending */
    size_t nbands;
    uint64_t open_first, open_bytes;
    bool open_idle; /* The open range has not grown for a while. */
    bool pressed;   /* Writes are waiting for space in a log. */
    uint64_t segment_bytes;
    uint64_t band_bytes_max; /* 0: PLAN_BAND_BYTES_MAX */
    /* As kv__bands_cut(). If it is NULL, nothing is cut. */
    uint64_t (*cut)(void *arg, uint64_t first, uint64_t max_bytes, uint64_t *bytes);
    void *arg;
};

/* Assigns a range, or deletes a band if `holders` is empty. */
struct plan_action {
    uint64_t first, last;
    plan_set holders;
};

struct plan {
    const struct plan_input *in;
    bool placing; /* Bands are in use, because some member need not keep everything. */
    unsigned k;   /* the number of holders that a band should have */
    unsigned min; /* the setting, but at most the number of storage members */
    plan_set all, witnesses, out, reachable, present, complete;
    plan_set eligible; /* storage members that are not draining */
    uint64_t band_bytes, cut_bytes, reserve;
    uint64_t assigned[RAFT_PEERS_MAX]; /* the bands that name it as a holder */
    uint64_t incoming[RAFT_PEERS_MAX]; /* those of them that it still has to fetch */
    uint64_t transit[RAFT_PEERS_MAX];  /* unproven bands of other members */
    uint64_t open_bytes;

    uint32_t nactions;
    struct plan_action actions[PLAN_ACTIONS_MAX];
    uint64_t waiting_bytes;              /* of moves that are possible but have not begun */
    plan_set advancing;                  /* members from which some band is moving or can move */
    enum kv_stuck stuck[RAFT_PEERS_MAX]; /* why some band cannot move from it */
};

/* Derives the figures that the other functions need. `in` must outlive `p`. */
void plan_survey(struct plan *p, const struct plan_input *in);
/* Adds the actions of one round, and updates the figures as if they had been applied. */
void plan_decide(struct plan *p);
/* Describes the copies. It fills in everything except the rate, the members' free bytes and the figures of df. */
void plan_describe(const struct plan *p, struct kv_copies_status *out);

/* Returns the largest x for which the sum of min(space[i], x) over `members` is at least k * x. That much data fits in
 * k copies on different members. */
uint64_t plan_bound(const uint64_t space[RAFT_PEERS_MAX], plan_set members, unsigned k);
uint64_t plan_room(const struct plan *p, unsigned member);
/* Returns the storage members whose space counts for new data. */
plan_set plan_takers(const struct plan *p);
/* Returns how much more data the cluster can take. */
uint64_t plan_available(const struct plan *p);
/* Returns how much data the disks could take if they were empty and needed no reserve. */
uint64_t plan_size(const struct plan *p);
/* Returns the members whose logs will have space once the new data has settled, so that writes can wait for them. */
plan_set plan_paced(const struct plan *p);

/* Returns the members that are known to have all of the band. */
static inline plan_set plan_copies(const struct plan *p, const struct plan_band *b)
{
    return b->proven ? b->copies : b->copies | p->complete;
}

#endif
