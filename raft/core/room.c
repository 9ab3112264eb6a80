/* room.c - finds a successor for a leader whose disk is full. */
#include "raft/core/core_priv.h"

/* Returns the free space of a follower that can help to commit now, and 0 for any other member. */
static uint64_t follower_room(const struct raft *r, const struct raft_peer *p)
{
    if (raft__is_self(r, p) || !raft__heir(r, p->id) || p->state == RAFT__SNAPSHOT || p->room == 0) return 0;
    return p->match + RAFT__ENTRIES_MAX >= r->commit ? p->room - 1 : 0;
}

uint64_t raft_heir_with_room(const struct raft *r, uint64_t bytes)
{
    const struct raft_peer *best = NULL;
    if (r->role != RAFT_LEADER || raft__quorum(r, follower_room) <= bytes) return 0;
    for (const struct raft_peer *p = r->peers; p < r->peers + r->npeers; p++)
        if (!best || follower_room(r, p) > follower_room(r, best)) best = p;
    return best ? best->id : 0;
}
