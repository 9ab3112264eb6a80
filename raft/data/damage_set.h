/* damage_set.h - an ordered set of disjoint ranges of file data, each with a state. */
#ifndef QFS_RAFT_DATA_DAMAGE_SET_H
#define QFS_RAFT_DATA_DAMAGE_SET_H

#include "raft/raft.h"

/* A state is a combination of these flags. A range without any is not in the set. */
enum {
    DAMAGE_CORRUPT = 1,        /* The cluster relies on this node's copy, which is unreadable. */
    DAMAGE_LOST = 2,           /* This node should have the range, and every member has denied it. */
    DAMAGE_LOST_ELSEWHERE = 4, /* The same, for a range that is assigned to other members. */
    DAMAGE_ANY_LOSS = DAMAGE_LOST | DAMAGE_LOST_ELSEWHERE,
    DAMAGE_ANY = DAMAGE_CORRUPT | DAMAGE_ANY_LOSS,
};

struct damage_item {
    struct node_range range;
    uint64_t state;
};

struct damage_set {
    struct omap *items;             /* by index and end; adjacent ranges of one state are joined */
    uint64_t bytes[DAMAGE_ANY + 1]; /* by state */
};

void damage_set_init(struct damage_set *set);
void damage_set_free(struct damage_set *set);
/* Clears and then adds flags for each byte of the range. Returns how many bytes have gained a flag. */
uint32_t damage_set_change(struct damage_set *set, struct node_range range, unsigned clear, unsigned add);
/* Advances *at to the first item that ends after it and has one of the flags, up to the entry `last`. */
bool damage_set_next(const struct damage_set *set, struct damage_item *at, uint64_t last, unsigned flags);
uint64_t damage_set_bytes(const struct damage_set *set, unsigned flags); /* that have one of the flags */
const char *damage_set_invariant(const struct damage_set *set);          /* returns NULL, or what is wrong */

#endif
