/* place_plan.h - the placement policy: a function from the members and the bands to the next operations on bands.
 *
 * It keeps no state between rounds, so a new leader continues where the last one stopped. The safety of the data does
 * not depend on it, because no member drops a band before its new holders have confirmed it (raft/band.h). A round does
 * the following, in this order:
 *
 *   1. It cuts new bands from the open range.
 *   2. It sheds: if a member has no space for bands that wait for an absent holder, they go to the other holders alone.
 *   3. It mends bands that have the wrong holders, those with the fewest copies first.
 *   4. If no mending is waiting, it changes the code of a few bands (place_recode.h).
 *   5. It deletes empty bands and merges small ones.
 *   6. If nothing else is waiting, it rebalances. */
#ifndef QFS_KV_SPACE_PLACE_PLAN_H
#define QFS_KV_SPACE_PLACE_PLAN_H

#include "kv/space/census.h"

#define PLAN_ACTIONS_MAX 64u

struct plan_band {
    uint64_t first, last;
    uint64_t bytes;      /* on each holder; see plan_live() */
    uint64_t coded_live; /* its live bytes, if `k` is not 0 */
    uint64_t marked;     /* those of its live bytes that have the parity mark */
    uint64_t born_s;
    uint64_t lost[RAFT_PEERS_MAX];   /* the bytes of which each member has last reported to find no copy, or 0 */
    uint8_t k, kept_k;               /* of the holders and the keepers; 0 for copies */
    uint8_t former_k;                /* see struct band */
    uint8_t columns[RAFT_PEERS_MAX]; /* by member; band_kept_column(), or UINT8_MAX */
    plan_set holders, confirmed, keepers;
    plan_set copies;     /* see band_copies() */
    plan_set excused;    /* those of them that lack ranges of which they found no copy */
    plan_set offered;    /* members with an uncounted copy, which may be partial */
    plan_set retracting; /* members whose retraction is not committed yet */
    bool mixed;          /* the scope of its codes; with copies, that of the code which it would get */
    bool proven;         /* Some generation has settled. Until then, every member keeps the band. */
    bool settled;
    bool departed; /* It has a holder that is no longer a member. */
    bool stale;    /* for the caller */
};

struct plan_input {
    struct kv_copies settings;
    uint32_t nmembers;
    struct plan_member members[RAFT_PEERS_MAX];
    plan_set heard_by[RAFT_PEERS_MAX]; /* the members that are known to have a link to this one */
    plan_set cut_from[RAFT_PEERS_MAX]; /* the members that report that link as down */
    plan_set disowning;                /* members that report that their confirmations are void */
    const struct plan_band *bands;     /* ascending */
    size_t nbands;
    uint64_t open_first, open_bytes, open_marked;
    bool has_parity_volume, may_reserve;
    bool is_marking;         /* A code would keep the rest of a band from being marked; see fs_is_marking(). */
    bool open_idle;          /* The open range has not grown for a while. */
    uint32_t open_s;         /* for which it has had data */
    uint64_t now_s;          /* since 1970 */
    uint64_t reserved_bytes; /* by fallocate */
    bool pressed;            /* Writes are waiting for space in a log. */
    uint64_t segment_bytes;
    uint64_t band_bytes_max; /* 0: BUDGET_BAND_BYTES_MAX */
    /* As kv__bands_cut(). If it is NULL, nothing is cut. */
    uint64_t (*cut)(void *arg, uint64_t first, uint64_t max_bytes, uint64_t *bytes);
    void *arg;
};

/* Assigns a range, or deletes a band if `holders` is empty. */
struct plan_action {
    uint64_t first, last;
    plan_set holders;
    uint8_t k;      /* see kv_op_band_code() */
    bool mixed;     /* see kv_op_band_mix() */
    uint64_t model; /* see kv_op_band_code() */
};

struct plan {
    const struct plan_input *in;
    struct budget budget;
    uint64_t incoming[RAFT_PEERS_MAX]; /* the bands that it has been assigned and still has to fetch */
    uint64_t stranded[RAFT_PEERS_MAX]; /* the part of that which has no counted copy within reach */
    uint64_t band_total;               /* the live bytes of all bands */
    uint64_t band_weight;              /* the live bytes that would take as much space if they had copies */
    plan_set fetching;                 /* members that have a band to fetch of which a copy may be reachable */

    uint32_t nactions;
    struct plan_action actions[PLAN_ACTIONS_MAX];
    uint64_t waiting_bytes;              /* of moves that are possible but have not begun */
    plan_set advancing;                  /* members from which some band is moving or can move */
    enum kv_stuck stuck[RAFT_PEERS_MAX]; /* why some band cannot move from it */
    enum kv_stuck obstacle;              /* why some band cannot get its holders */
    uint64_t recoding_bytes;             /* see kv_parity_status.pending_bytes */
    enum kv_stuck recoding_stuck;
    bool lacks_room; /* A member that could otherwise take such a band has no room for it. */
};

/* Derives the figures that the other functions need. `in` must outlive `p`. */
void plan_survey(struct plan *p, const struct plan_input *in);
/* Adds the actions of one round, and updates the figures as if they had been applied. */
void plan_decide(struct plan *p);
/* Changes a copy of the plan's budget, so that a band with two codes counts only with the one that takes more space. */
void plan_ignore_recoding(const struct plan *p, struct budget *budget);
/* Returns whether coding is about to free space. */
bool plan_frees_space(const struct plan *p);
/* Describes the copies. It fills in everything except the rate and the figures of df. */
void plan_describe(const struct plan *p, struct kv_copies_status *out);

/* Returns how many of a holder's bytes of the band are lost. It errs on the high side. */
uint64_t plan_lost(const struct plan *p, const struct plan_band *b);
/* Counts the copies. The caller fills in the promised space. */
void plan_census(const struct plan *p, struct census *out);

/* Returns whether the member may lack unsettled data from this entry on, although it is complete. */
static inline bool plan_omits(const struct plan_member *member, uint64_t first)
{
    return member->omitted_index && first <= member->omitted_index;
}

static inline uint64_t plan_live(const struct plan_band *b) { return b->k ? b->coded_live : b->bytes; }

/* Returns the bytes that so much live data takes on each holder, with `k` data columns or with copies. */
static inline uint64_t plan_share(uint64_t live, unsigned k) { return k ? (live + k - 1) / k : live; }

/* Returns the live bytes that a code splits, and those that each holder keeps whole beside them. */
static inline uint64_t plan_split(const struct plan_band *b) { return b->mixed ? b->marked : plan_live(b); }
static inline uint64_t plan_whole(const struct plan_band *b) { return plan_live(b) - plan_split(b); }

/* Returns the bytes that the band takes on each holder, with `k` data columns or with copies. */
static inline uint64_t plan_band_share(const struct plan_band *b, unsigned k)
{
    return plan_whole(b) + plan_share(plan_split(b), k);
}

/* Returns the equivalent copies (band_equivalent()) that some of the members in plan_copies() have of the band's
 * weakest data. */
static inline unsigned plan_equivalent(const struct plan_band *b, plan_set members)
{
    plan_set different = 0;
    if (b->mixed && !b->marked) return plan_count(members);
    plan_for_each(m, members) different |= !b->kept_k                       ? plan_one(m)
                                           : b->columns[m] < RAFT_PEERS_MAX ? plan_one(b->columns[m])
                                                                            : 0;
    return band_equivalent(b->kept_k, plan_count(different));
}

static inline uint64_t plan_kept_bytes(const struct plan_band *b) { return plan_band_share(b, b->kept_k); }
static inline bool plan_recodes(const struct plan_band *b) { return b->k != b->kept_k; }

/* Returns the number of holders that the band should have with this K. */
static inline unsigned plan_width(const struct plan *p, const struct plan_band *b, unsigned k)
{
    return budget_width(&p->budget, k, b->mixed);
}

static inline bool plan_is_too_wide(const struct plan *p, const struct plan_band *b)
{
    return b->k && plan_width(p, b, b->k) > plan_count(p->budget.eligible);
}

/* Returns the members that cannot fetch a band, because too many of their links to its reachable copies are down. */
static inline plan_set plan_cut_off(const struct plan *p, const struct plan_band *b)
{
    plan_set sources = b->copies & p->budget.reachable, suspects = 0, members = 0;
    plan_for_each(m, sources) suspects |= p->in->cut_from[m];
    if (!b->proven || !suspects || !plan_equivalent(b, sources)) return 0;
    plan_for_each(m, suspects & p->budget.all)
    {
        plan_set linked = sources;
        for (unsigned source = 0; source < p->in->nmembers; source++)
            if (source != m && p->in->cut_from[source] & plan_one(m)) linked &= (plan_set)~plan_one(source);
        if (!plan_equivalent(b, linked)) members |= plan_one(m);
    }
    return members;
}

/* Returns the members that are known to have all of the band, or of their column. */
static inline plan_set plan_copies(const struct plan *p, const struct plan_band *b)
{
    plan_set copies = b->copies;
    if (b->proven) return copies;
    plan_for_each(m, p->budget.complete) copies |= plan_omits(&p->in->members[m], b->first) ? 0 : plan_one(m);
    return copies;
}

#endif
