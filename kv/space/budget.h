/* budget.h - the space budget: how much more data fits, from which df, admission, placement and the forecast follow.
 *
 * Space is counted in live bytes. A member's *room* is its capacity, less its bands and a reserve. The reserve takes
 * the data that passes through its log on the way to other members, and the first columns when a full cluster begins
 * to use parity. All functions are pure. */
#ifndef QFS_KV_SPACE_BUDGET_H
#define QFS_KV_SPACE_BUDGET_H

#include "kv/kv.h"
#include "kv/space/plan_set.h"
#include "kv/space/shortage.h"

#define BUDGET_BAND_BYTES_MAX (UINT64_C(1) << 30)
#define BUDGET_AUTO_VOTERS    3u /* With so many voters, `auto` records its number. */

static inline uint64_t plan_minus(uint64_t a, uint64_t b) { return a - min_u64(a, b); }

/* ---- the members ---- */

struct plan_member {
    uint64_t id;
    bool voter, witness, out, draining;
    bool leaving; /* Its removal has begun, which implies `draining`. */
    bool reachable;
    bool present;  /* It was reachable in the last few seconds, so its space still counts. */
    bool complete; /* It is reachable, follows the log, and lacks no data that the cluster relies on it for. */
    bool degraded; /* One of its data disks is missing or has failed. */
    bool stalled;  /* It has stopped fetching the bands that it was assigned. */
    struct shortage shortage;
    uint64_t zone;          /* see budget_zone_of() */
    uint64_t capacity;      /* the live bytes that it could store in all */
    uint64_t disk_bytes;    /* the size of its disks; 0 until it has reported */
    uint64_t usual_bytes;   /* their recorded size, while it or some of them are missing; otherwise 0 */
    uint64_t free_bytes;    /* what its log can take now */
    uint64_t lost_bytes;    /* live data that it should have, and of which it found no copy */
    uint64_t drain_index;   /* The cluster may rely on it for unsettled data up to this index. */
    uint64_t loss_index;    /* the applied index when it was first seen degraded, or 0 */
    uint64_t omitted_index; /* It may lack unsettled data up to this index, because it got thin entries. */
};

struct budget {
    struct kv_copies settings;
    uint32_t nmembers;
    struct plan_member members[RAFT_PEERS_MAX];
    uint64_t assigned[RAFT_PEERS_MAX]; /* the bands that name it as a holder */
    uint64_t transit[RAFT_PEERS_MAX];  /* unproven bands of other members */
    uint64_t coded[RAFT_PEERS_MAX];    /* the columns that it keeps */
    uint64_t coded_bytes;              /* the live data of those */
    uint64_t open_bytes;               /* live data outside any band */
    uint64_t marked_bytes;             /* live data with the parity mark, in or outside bands */
    uint64_t segment_bytes;
    uint64_t band_bytes_max; /* 0: BUDGET_BAND_BYTES_MAX */
    bool has_bands, has_parity_volume;
    bool may_reserve; /* The reserve for parity is not waived; see budget_should_waive(). */

    /* budget_derive() sets the remaining fields. */
    bool placing;  /* Bands are in use, because some member need not keep everything, now or with parity. */
    bool reserves; /* Even the members that keep everything have a reserve, so that parity can begin. */
    unsigned k;    /* the number of holders that a band should have */
    unsigned kept; /* what k would be without any drain; no member drops a copy below that number */
    unsigned min;  /* the setting, but at most the number of storage members */
    plan_set all, voters, witnesses, out, reachable, present, complete, degraded, stalled;
    plan_set eligible; /* storage members that are not draining */
    uint64_t band_bytes, cut_bytes, reserve;
};

void budget_derive(struct budget *b);
/* Changes what a member's log can take, and its shortage with it. */
void budget_set_free(struct budget *b, unsigned member, uint64_t free_bytes);
/* Returns what settings.recorded should be. It is the number that `auto` has in effect when the cluster first has
 * three voters, and no later change of the members alters it. */
uint32_t budget_auto_copies(const struct budget *b);
/* Returns whether the reserve for parity should be waived. An upgrade or a third member must not make a cluster full,
 * so the reserve begins only when there is room for it twice. `promised` is what fallocate has reserved. */
bool budget_should_waive(const struct budget *b, uint64_t promised);
/* Returns the set that has only this member, which is empty if there is no such member. */
plan_set budget_find(const struct budget *b, uint64_t id);
/* Returns the largest x for which the sum of min(space[i], x) over `members` is at least k * x. That much data fits in
 * k copies on different members. */
uint64_t budget_bound(const uint64_t space[RAFT_PEERS_MAX], plan_set members, unsigned k);
/* Returns the room that the member would have without any band. */
uint64_t budget_usable(const struct budget *b, unsigned member);
uint64_t budget_room(const struct budget *b, unsigned member);
/* Returns the room that is left for writes when a repair or a return to copies cannot finish. */
uint64_t budget_spared(const struct budget *b, unsigned member);
/* Returns how much data these members can hold in all, in k copies or else with one on each. */
uint64_t budget_holds(const struct budget *b, plan_set members);
/* Returns whether new codes are mixed, because parity is on only for volumes. */
static inline bool budget_mixes(const struct budget *b) { return b->settings.parity.volume_parities; }
/* Returns the number of holders that a band should have with so many data columns, or with copies if that is 0. */
unsigned budget_width(const struct budget *b, unsigned columns, bool mixed);
/* Returns the equivalent copies that the columns of such a code should be worth. */
unsigned budget_target(const struct budget *b, bool mixed);
/* Returns the fewest equivalent copies that any data which is written later is going to keep. */
unsigned budget_weakest(const struct budget *b);
/* As budget_holds(), if all data had so many data columns in the scope of the settings. It is 0 if the members are too
 * few. */
uint64_t budget_holds_coded(const struct budget *b, plan_set members, unsigned columns);
/* Returns the number of data columns that old bands should have, or 0 for copies. It follows the usual sizes of the
 * disks, so neither silence nor other programs change it. A learner counts only in the place of a draining voter. */
unsigned budget_columns(const struct budget *b);
/* Returns the P that the leader chooses for parity volumes. They survive as many failures as the voters do, and the
 * loss of each named zone, as far as the copies and the members allow that. */
unsigned budget_volume_parities(const struct budget *b);
/* Returns the number that stands for the name of a zone, or 0 for none. */
uint64_t budget_zone_of(struct slice name);
/* Returns the present members that take no new file data. */
plan_set budget_full(const struct budget *b);
/* Returns the storage members whose space counts for new data. */
plan_set budget_takers(const struct budget *b);
/* Returns how much more data the cluster can take. */
uint64_t budget_available(const struct budget *b);
/* Returns how much data the disks could take if they had only the coded data and needed no reserve. */
uint64_t budget_size(const struct budget *b);
/* Returns the members whose logs will have space once the new data has settled, so that writes can wait for them. */
plan_set budget_paced(const struct budget *b);
/* Returns the members that fetch no bands, because a node leaves its last segments to new writes. */
plan_set budget_cramped(const struct budget *b);
/* Returns the part of a member's capacity that fetched bands therefore cannot fill. */
uint64_t budget_cramped_bytes(const struct budget *b);
/* Returns whether every majority needs a log that is full and that gains nothing when the new data settles. */
bool budget_waits_in_vain(const struct budget *b);

/* ---- the cluster as one filesystem ---- */

/* Space that is free on the disks, but has been promised. */
struct budget_promises {
    uint64_t reserved;  /* by fallocate; only writes to allocated ranges may use it */
    uint64_t in_flight; /* changes that have been admitted */
    uint64_t credit;    /* for the changes of write-back mounts */
};

struct budget_balance {
    bool bounded;       /* The number of copies limits the space. Otherwise a majority of the logs does. */
    bool reserves;      /* as in struct budget; `available` then limits writes even if the space is not bounded */
    bool placing;       /* Bands are in use, so a full log is only a reason to wait. */
    bool waits_in_vain; /* see budget_waits_in_vain() */
    uint64_t available, size, segment_bytes;
    uint64_t coded_bytes, coded_weight; /* live data with columns, and the new data that would fit in its place */
    bool codes_only_marked;             /* see budget_mixes() */
    uint64_t log_free;                  /* what the logs of a majority can take */
    uint64_t log_room;                  /* what they can take once they have reused the space of dead data */

    /* budget_balance() leaves these to the caller. */
    bool keeps_snapshots; /* see budget_keeps_snapshots() */
    bool rearranging;     /* Parity or a rebalance is about to free space. */
    uint64_t debt;        /* Deletions free so much for repairs or for overfull members, before writes gain anything. */
    bool provisional;     /* Some member has not reported yet, as for a few seconds after a start. */
    uint64_t unreported;  /* new data whose overhead the members may not have deducted from their capacity yet */
    struct budget_promises promised;
};

struct budget_balance budget_balance(const struct budget *b);
/* Sets `debt`. If `data_moves`, the space also counts as if the copies were spread evenly already. */
void budget_look_ahead(struct budget_balance *balance, const struct budget *b, bool data_moves);
/* Returns how much more can be written once this data has died. df and the deletion of snapshots both follow from it,
 * through budget_offer() and budget_makes_up(). */
uint64_t budget_gain(const struct budget_balance *b, struct fs_tally dying);
/* Returns whether the death of this data gains the lacking bytes. Less than a segment frees nothing on a disk. */
bool budget_makes_up(const struct budget_balance *b, struct fs_tally dying, uint64_t lacking);
/* Returns whether `a` has more space than `b`, by more than a few segments. */
bool budget_is_better(const struct budget_balance *a, const struct budget_balance *b);
/* Returns whether a shortage may pass by itself, or has another cause than the cluster's data. Nobody waits for the
 * members in `given_up`. */
bool budget_keeps_snapshots(const struct budget *b, plan_set given_up);
/* Returns what is available if writes continue without the members whose disks other programs have long mostly used.
 * It is 0 if that gains next to nothing, or if commits need them. */
uint64_t budget_available_without_residents(const struct budget *b);
/* Returns the bytes that new files can still use. */
uint64_t budget_unreserved(const struct budget_balance *b);
/* Returns the size, and the bytes that could be reserved without any wait. */
struct kv_statfs budget_df(const struct budget_balance *b);
/* Returns the bytes that df shows on a mount: those that could be reserved once dead data has been compacted, the
 * write-back credit has been returned, and the `returning` data has died. */
uint64_t budget_offer(const struct budget_balance *b, struct fs_tally returning);
/* Returns whether a change of this size fits beside the promised space. */
bool budget_fits(const struct budget_balance *b, uint64_t bytes);
/* Returns whether a large write would be refused even if no other change were in flight. */
bool budget_refuses_writes(const struct budget_balance *b);
/* Returns the free space once dead data has been compacted. budget_shortfall() falls as this rises. */
uint64_t budget_compacted_room(const struct budget_balance *b);
/* As budget_fits(), for a write to a range that fallocate has reserved. */
bool budget_fits_reserved(const struct budget_balance *b, uint64_t bytes);
/* The same for a change that also reserves space. */
bool budget_fits_reservation(const struct budget_balance *b, uint64_t bytes, uint64_t reserves);
/* Returns the reserved bytes for which there is no space. */
uint64_t budget_unbacked(const struct budget_balance *b);
/* Returns whether the change would leave a margin once dead data has been compacted. */
bool budget_has_margin(const struct budget_balance *b, uint64_t bytes, uint64_t reserves);
/* Returns how much more free space a refused change needs, not counting the changes in flight. */
uint64_t budget_shortfall(const struct budget_balance *b, uint64_t bytes, uint64_t reserves);

#endif
