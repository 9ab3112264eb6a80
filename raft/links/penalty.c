/* penalty.c - see penalty.h. */
#include "raft/links/penalty.h"

static const struct backoff_rule rules[LINKS_USES] = {
    [LINKS_RELAY] = {250 * NS_PER_MS, 30 * NS_PER_S, 5 * NS_PER_S},
    [LINKS_READ] = {60 * NS_PER_S, 60 * NS_PER_S, 0},
    [LINKS_DISK] = {2 * NS_PER_S, 32 * NS_PER_S, 5 * NS_PER_S},
    [LINKS_CONNECT] = {1 * NS_PER_S, 32 * NS_PER_S, 32 * NS_PER_S},
    [LINKS_STAGE] = {1 * NS_PER_S, 32 * NS_PER_S, 5 * NS_PER_S},
    [LINKS_STAGE_BUSY] = {100 * NS_PER_MS, 100 * NS_PER_MS, 0},
};

uint64_t link_penalize(struct link_penalties *p, enum links_use use, uint64_t now)
{
    backoff_fail(&p->by_use[use], &rules[use], now);
    return p->by_use[use].pause_ns;
}

bool link_is_penalized(const struct link_penalties *p, enum links_use use, uint64_t now)
{
    return backoff_active(&p->by_use[use], now);
}

uint64_t link_repeated_penalty_end(const struct link_penalties *p, enum links_use use)
{
    return p->by_use[use].pause_ns > rules[use].first_ns ? p->by_use[use].until : 0;
}
