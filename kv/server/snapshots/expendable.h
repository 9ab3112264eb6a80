/* expendable.h - counts the retained data that the leader would give up for new files.
 *
 * That is all retained data, less what *protected* snapshots keep (kv__named_protected()). Data that a file drops is
 * protected if it was written before the newest protected snapshot, so a counter can follow it. A survey (yield.h) sets
 * the counter after a start, and when an existing snapshot gains or loses its protection. Every node counts by itself,
 * so a new leader has the figure at once. */
#ifndef QFS_KV_SERVER_EXPENDABLE_H
#define QFS_KV_SERVER_EXPENDABLE_H

#include "kv/kv.h"

struct kv__expendable;
struct kv__store;

struct kv__expendable_count {
    uint64_t bytes;
    uint64_t protected_index; /* of the newest protected snapshot, or 0 */
    bool pending;             /* A survey that has just begun may change the bytes. */
};

/* Takes over st->fs.on_retained. */
struct kv__expendable *kv__expendable_new(struct kv__store *st, struct clock *clock);
void kv__expendable_free(struct kv__expendable *x);
/* Also call this once a second, but never while an entry is being applied. */
struct kv__expendable_count kv__expendable_count(struct kv__expendable *x);

#endif
