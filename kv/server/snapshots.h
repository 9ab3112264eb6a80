/* snapshots.h - the leader's part in named snapshots: it runs the schedule, and it deletes the oldest scheduled
 * snapshots when the disks are full. Changes then wait for the space of any deleted snapshot. Included by server.h. */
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
};

void kv__snapshots_tick(struct kv_server *s);
/* Handles a change that was not admitted for lack of space. Returns true if it should wait and be tried again. */
bool kv__snapshots_make_space(struct kv_server *s, const struct kv_op *op);

#endif
