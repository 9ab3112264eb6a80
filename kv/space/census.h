/* census.h - the leader's account of where the data is. It is part of its status, and the input of the forecast. */
#ifndef QFS_KV_SPACE_CENSUS_H
#define QFS_KV_SPACE_CENSUS_H

#include "kv/space/budget.h"

/* The arrays give the live bytes by the set of members that are known to have them. */
struct census {
    struct budget budget;
    struct budget_promises promised;
    uint64_t settled[PLAN_SETS];
    uint64_t fresh[PLAN_SETS]; /* All but k members are going to drop this data. */
};

static inline uint64_t census_bytes(const struct census *c, unsigned set) { return c->settled[set] + c->fresh[set]; }
uint64_t census_total(const struct census *c);
/* Counts the live bytes by their number of copies on `members`. */
void census_count(const struct census *c, plan_set members, uint64_t bytes_by_copies[RAFT_PEERS_MAX + 1]);
/* Adds data of which it is only known that so many of `members` have each byte. */
void census_spread(struct census *c, uint64_t bytes, plan_set members, unsigned copies);

void census_encode(const struct census *c, struct buf *out);
/* Returns 0 or QE_FRAME. */
int census_decode(struct slice in, struct census *out);

#endif
