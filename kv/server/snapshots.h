/* snapshots.h - the leader's part in named snapshots. Included by server.h.
 *
 * The leader runs the schedule. When a permitted change lacks disk space, it finds the oldest scheduled snapshots that
 * together free enough for that change, and deletes those. If there are none, it deletes nothing. */
#ifndef QFS_KV_SERVER_SNAPSHOTS_H
#define QFS_KV_SERVER_SNAPSHOTS_H

#include "kv/kv.h"

struct kv_server;

struct kv__expiry {
    uint64_t short_since, short_seen; /* when the current lack of space began, and when it was last noticed */
    uint32_t deleting;                /* the id of a snapshot whose deletion has not been applied yet, or 0 */
    uint64_t term;                    /* in which that was proposed */
    uint64_t awaited;                 /* fs.swept_bytes when reclaim_until was last set */
    uint64_t reclaim_until;           /* The nodes have this long to reuse the freed space. */
    uint64_t explained_at;
    struct timer timer;      /* the next step of the survey */
    struct fs_yield *survey; /* may be NULL */
    bool surveyed;           /* It is complete. */
    uint64_t surveyed_at;
    uint64_t retained, swept_bytes, pinned; /* when it began */
};

void kv__snapshots_tick(struct kv_server *s);
void kv__snapshots_free(struct kv_server *s);
/* Returns false if snapshots retain nothing, and if no deleted one is about to give space back. */
bool kv__snapshots_may_help(struct kv_server *s);
/* Handles a permitted change that lacks `bytes` of space. Returns true if it should wait and be tried again. */
bool kv__snapshots_make_space(struct kv_server *s, uint64_t bytes);

#endif
