/* backlog.c - see backlog.h. */
#include "raft/links/backlog.h"

#define SCALE        1000u
#define AVERAGE_OVER 4u
#define LATE_TICKS   2u /* A shorter delay gives no usable rate. */

void link_backlog_tick(struct link_backlog *b, uint64_t commit, uint64_t match)
{
    b->late_ticks = match < b->commit ? b->late_ticks + 1 : 0;
    uint64_t stored = b->match ? match - min_u64(match, b->match) : 0;
    uint64_t ticks = min_u64(b->late_ticks, AVERAGE_OVER);
    b->progress = ticks ? (b->progress * (ticks - 1) + stored * SCALE) / ticks : 0;
    b->commit = commit;
    b->match = match;
}

uint64_t link_backlog_seconds(const struct link_backlog *b, uint64_t match)
{
    if (b->late_ticks < LATE_TICKS || match >= b->commit) return 0;
    return b->progress ? (b->commit - match) * SCALE / b->progress : b->late_ticks;
}
