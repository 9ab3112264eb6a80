/* available.h - the free space that df and `status` show.
 *
 * Programs delete files when this figure is low, and a deletion cannot be repeated as a refused write can. The figure
 * therefore counts the data that the cluster would keep, and ignores every state that ends by itself:
 *
 * - data that is dead but not compacted yet, changes in flight, and write-back credit (kv/space/budget.h)
 * - the unused parts of coded ranges (kv/server/data/reclaim.h)
 * - the absence of a member or a disk that has not been given up (kv/space/absence.h)
 * - data that only a running backup, an absent mount (orphans.h) or expendable snapshots (expendable.h) keep
 * - an uneven spread of the copies, while they move
 *
 * The snapshot that keeps a day of history counts as expendable too, although writes that need its space fail. A
 * program that deletes until df is satisfied would otherwise delete all its files.
 *
 * In a volume without scheduled snapshots, a deletion frees its space at once, so df omits all snapshots there.
 *
 * Admission makes a change wait for the rest of this space (admit.h). The leader's own decisions use the space that is
 * free now. */
#ifndef QFS_KV_SERVER_AVAILABLE_H
#define QFS_KV_SERVER_AVAILABLE_H

#include "kv/server/server.h"

struct kv__available {
    struct kv_statfs df;     /* only `total` and `avail` */
    uint64_t snapshot_bytes; /* the part of df.avail that only the deletion of snapshots would free */
    bool pending;            /* The leader is still collecting the figures. */
};

struct kv__available kv__available(struct kv_server *s);
/* Returns whether a large write that finds no free space would get some by waiting, because the leader would delete
 * snapshots for it, or because the logs are reusing the space of dead data. It ignores the day of history, which
 * kv__snapshots_status() reports. */
bool kv__available_on_demand(struct kv_server *s);
/* Stores the figures for a statfs. Returns false if the query has to be executed again in a moment. */
bool kv__available_query(struct kv__query *q, struct kv_statfs *out);

#endif
