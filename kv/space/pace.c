/* pace.c - see pace.h. */
#include "kv/space/pace.h"

#include <errno.h>

/* An earlier leader has waited for the logs that are full already. If each leader waited anew, frequent changes of the
 * leader could delay a write without end. */
struct pace pace_of_new_leader(uint64_t now)
{
    return (struct pace){.minority = {.since = now - min_u64(now, PACE_MINORITY_NS), .seen = now}};
}

/* Returns whether the shortage is worth waiting for. One that no write has met for as long begins anew. */
static bool awaits(struct log_wait *shortage, bool exists, uint64_t now, uint64_t patience)
{
    if (!exists || now - shortage->seen > patience) shortage->since = 0;
    if (!exists) return false;
    if (!shortage->since) shortage->since = now;
    shortage->seen = now;
    return now - shortage->since < patience;
}

int pace_decide(struct pace *pace, struct pace_facts facts, uint64_t now)
{
    check(now >= pace->majority.seen && now >= pace->minority.seen);
    bool for_majority =
        awaits(&pace->majority, facts.blocks_commit, now, facts.in_vain ? PACE_VAIN_NS : PACE_MAJORITY_NS);
    /* This wait ends only when a write can pass. Otherwise the two waits could restart each other without end. */
    bool for_minority = awaits(&pace->minority, facts.some_full || facts.blocks_commit, now, PACE_MINORITY_NS);
    if (facts.blocks_commit) return for_majority ? -EAGAIN : -ENOSPC;
    return for_minority ? -EAGAIN : 0;
}

void pace_note_progress(struct pace *pace) { pace->majority.since = 0; }

bool pace_has_blocked(const struct pace *pace, uint64_t duration_ns)
{
    return pace->majority.since && pace->majority.seen - pace->majority.since >= duration_ns;
}

bool pace_has_given_up(const struct pace *pace, uint64_t now)
{
    return pace->majority.since && now - pace->majority.since >= PACE_MAJORITY_NS;
}
