/* drop_rule.h - decides whether a node may drop its copy of a band. The copy may be a user's last one.
 *
 * The band must have settled on other members, but that does not suffice, because they may have died since, or be fewer
 * than the target. A copy goes only while the target number of holders are reachable and complete. A node that is short
 * of space needs only the minimum number, and counts each reachable holder that is not known to have lost data. That
 * never applies to data on a faulty store, because its drop frees nothing.
 *
 * Unless the data is new (reading.h), all counted holders must also have just read it (receipts.h). A node that is
 * short of space settles for the minimum number of receipts after ten seconds.
 *
 * The same rule lets a holder of a striped band drop all but its share, provided that it counts and has read that
 * share itself. Columns count as their equivalent copies, and always need receipts. A mixed band needs both: enough
 * holders for its whole ranges, and enough equivalent copies for its marked ones. */
#ifndef QFS_RAFT_DATA_DROP_RULE_H
#define QFS_RAFT_DATA_DROP_RULE_H

#include "raft/band.h"
#include "raft/raft.h"

#define DROP_LAPSE_NS    (3 * NS_PER_S)  /* Something that happens once a second has stopped. */
#define DROP_PATIENCE_NS (10 * NS_PER_S) /* for the last receipts, in a shortage */

struct drop_receipts {
    struct band_members readers; /* whose receipts for the band were valid at `reviewed_at` */
    uint64_t reviewed_at;
    bool has_asked;
    uint64_t first_asked_at;
};

/* All that the rule depends on, at one moment. The pointers are borrowed. */
struct drop_case {
    const struct band *band;
    uint64_t self, now;
    /* In the order of band->confirmed; NULL unless the holder is a member and reachable. */
    const struct node_report *reports[RAFT_PEERS_MAX];
    struct drop_receipts receipts;

    uint32_t target, min;   /* of copies; 0 if unknown */
    uint32_t marked_target; /* see struct node_copies */
    uint32_t later_min;     /* in a checkpoint that has yet to be installed, or 0 */
    uint64_t keep_until;    /* see node_keep_surplus() */
    bool is_short;          /* of space, and the drop would free some */
    bool keeps_fallback;    /* see fallback.h */

    bool row_is_recent;       /* The node has applied what was committed a second ago. */
    bool row_is_latest;       /* The row is as new as every commit that the node has heard of from its leader. */
    bool knows_confirmations; /* The row is as new as every confirmation that the node has ever sent. */

    bool is_old;    /* the entry in question; see reading.h */
    bool is_stored; /* The node has live data of that entry. */
};

enum drop_verdict {
    DROP_REFUSED,
    DROP_AWAITS_LOG,      /* The node has to apply more entries. */
    DROP_AWAITS_RECEIPTS, /* Nothing else is missing. */
    DROP_ALLOWED,
};

struct drop_decision {
    enum drop_verdict verdict;
    struct band_members unread; /* with DROP_AWAITS_RECEIPTS, the holders to ask */
};

struct drop_decision data__drop_decide(const struct drop_case *c);

static inline bool data__drop_needs_receipts(const struct drop_case *c)
{
    return (c->is_old || c->band->striped) && c->is_stored;
}

#endif
