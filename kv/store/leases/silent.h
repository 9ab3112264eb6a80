/* silent.h - write-back mounts that lost exclusive leases because they were silent. From LEVEL_0_4.
 *
 * Such a mount may have changes that have returned to its programs but are not committed, so a snapshot may lack them.
 * It is known by the name of its session, which is its host and mount point, because it may come back with another
 * session. A mount that stays away is forgotten after a day.
 *
 *   key                 value
 *   C | 0 | name        u64 cluster time at which it lost the leases */
#ifndef QFS_KV_STORE_SILENT_H
#define QFS_KV_STORE_SILENT_H

#include "kv/store/store.h"

void kv__silent_add(struct kv__store *st, uint64_t session);
/* Call this when the session's mount has shown that it has dealt with its changes, or is committing them. */
void kv__silent_remove(struct kv__store *st, uint64_t session);
/* Appends the names of the first few as text16. From LEVEL_0_8, "(and N more)" follows in the place of a name if there
 * are others, so the commands of every release print it. */
void kv__silent_list(struct kv__store *st, struct buf *out);
/* The same for a query, which cannot delete the rows that are too old. */
void kv__silent_query(const struct kv__store *st, struct buf *out);

#endif
