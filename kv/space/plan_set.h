/* plan_set.h - sets of members, for the budget, the placement policy and the forecast. */
#ifndef QFS_KV_SPACE_PLAN_SET_H
#define QFS_KV_SPACE_PLAN_SET_H

#include "raft/raft.h"

#define PLAN_SETS (1u << RAFT_PEERS_MAX)

/* A set of positions in an array of members. */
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

/* Returns the preferred ones of the members, or all of them if none is preferred. */
static inline plan_set plan_prefer(plan_set members, plan_set preferred)
{
    return members & preferred ? members & preferred : members;
}

#endif
