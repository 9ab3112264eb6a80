/* backlog.h - estimates how long a follower needs to store the committed entries that it lacks.
 *
 * The follower cannot know that, because news of a commit waits on its link after the entries. */
#ifndef QFS_RAFT_LINKS_BACKLOG_H
#define QFS_RAFT_LINKS_BACKLOG_H

#include "base/base.h"

/* A zeroed struct is a follower that keeps up. */
struct link_backlog {
    uint64_t commit, match; /* at the last tick */
    unsigned late_ticks;    /* consecutive ones at which it lacked what had been committed a tick earlier */
    uint64_t progress;      /* a moving average of entries per 1,000 ticks */
};

void link_backlog_tick(struct link_backlog *b, uint64_t commit, uint64_t match); /* once a second */
uint64_t link_backlog_seconds(const struct link_backlog *b, uint64_t match);

#endif
