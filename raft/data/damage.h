/* damage.h - the node's one record of the file data that is corrupt here or lost everywhere.
 *
 * Every result of the repair queue updates it, whatever its cause. A range leaves it when it is repaired or deleted,
 * but not when the state is replaced or a disk changes. The log records one corrupt byte. A restart checks that at
 * once, so that health keeps reporting the damage while a scrub and the refill find all ranges again. Data that is
 * merely absent is not recorded, because the log knows that.
 *
 *     state                            consequence                          repeated by
 *     corrupt, in a settled band       The confirmation is retracted.       the band's duty (holding.h)
 *     corrupt, unsettled, not lost     The node is not `complete`.          this module, with a back-off
 *     lost                             It counts in `lost_bytes`.           this module, once a minute
 *
 * Each repetition covers a bounded number of ranges. Once some lost data may have returned, they follow each other
 * without that pause until all ranges have been tried. */
#ifndef QFS_RAFT_DATA_DAMAGE_H
#define QFS_RAFT_DATA_DAMAGE_H

#include "raft/data/damage_set.h"
#include "raft/data/data.h"

struct damage_retry {
    struct node_range cursor;
    uint64_t at;
    unsigned urgent_passes; /* The cursor has to reach the end so many times before the next pause. */
};

struct damage {
    struct damage_set set;
    uint64_t reviewed;                   /* The review continues after this entry. */
    bool unsettled, unsettled_in_review; /* There is a range of the second kind; the current review has met one. */
    struct damage_retry corrupt, lost;
    bool recalled; /* The recorded byte has been submitted for repair. */
    uint64_t backoff_ns;
    uint64_t logged_bytes; /* lost bytes that the node's log has mentioned */
    uint64_t reported;     /* The reports of lost bytes continue after this entry. */
};

void data__damage_result(struct node_data *nd, const struct repair_result *result);
void data__damage_corrupt(struct node_data *nd, struct node_range range);
/* Forgets deleted data and repeats repairs. It is called once a second. */
void data__damage_review(struct node_data *nd);
void data__damage_band_changed(struct node_data *nd, const struct band *b);
/* As damage_set_next(), but it skips the ranges that have been deleted since the last review. */
bool data__damage_next(const struct node_data *nd, struct damage_item *at, uint64_t last, unsigned flags);
uint64_t data__damage_bytes(const struct node_data *nd, uint64_t first, uint64_t last, unsigned flags);

#endif
