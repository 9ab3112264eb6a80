/* interrupted.h - remembers how far a write-back stream had got when its leases were revoked or its session ended.
 *
 *   key          value
 *   F | 0        struct kv__writeback_totals
 *   F | stream   struct kv__interrupted
 *
 * A stream is named after the epoch in which it began. Its row tells a returning mount which chunks were applied, and
 * keeps the inode numbers that the remaining chunks use. A crashed mount never returns, so only the newest
 * KV_INTERRUPTED_MAX rows are kept. A mount that finds no row saves its changes in lost+found. */
#ifndef QFS_KV_INTERRUPTED_H
#define QFS_KV_INTERRUPTED_H

#include "kv/store/leases/lease_table.h"

#define KV_INTERRUPTED_MAX 1024u

struct kv__interrupted {
    uint64_t session, chunks, next_ino, end_ino; /* as in struct kv__holder */
    uint64_t index;                              /* orders the rows by age; see kv__store.previous */
    bool fenced;                                 /* The session lost file locks, so the stream must not resume. */
    uint64_t volume;                             /* to which the session was confined, or 0 */
};

/* Records the stream of a holder whose epoch is about to end. */
void kv__interrupted_add(struct omap *map, const struct kv__holder *holder, uint64_t volume, uint64_t index);
bool kv__interrupted_load(const struct omap *map, uint64_t stream, struct kv__interrupted *out);
void kv__interrupted_delete(struct omap *map, uint64_t stream);
/* Marks all streams of the session as fenced. */
void kv__interrupted_fence(struct omap *map, uint64_t session);

/* Counted over the lifetime of the cluster. */
struct kv__writeback_totals {
    uint64_t late_changes, rescued_changes, rescued_files;
};
struct kv__writeback_totals kv__writeback_totals(const struct omap *map);
void kv__writeback_count(struct omap *map, struct kv__writeback_totals more);

#endif
