/* cleared.h - the warnings that the operator has cleared. Both numbers are opaque here; see admin/monitor/problem.h.
 *
 *   key          value
 *   z | u64 id   u64 event, u64 log index
 *
 * Disks and members come and go, so only the newest KV_CLEARED_MAX rows are kept. */
#ifndef QFS_KV_STORE_CLEARED_H
#define QFS_KV_STORE_CLEARED_H

#include "base/base.h"

#define KV_CLEARED_MAX 256u

/* Executes WARNING_CLEAR in the log entry `index`, and returns 0. */
int kv__cleared_add(struct omap *map, uint64_t id, uint64_t event, uint64_t index);
/* Appends a status line "cleared.ID EVENT" for each row. */
void kv__cleared_status(const struct omap *map, struct buf *out);

#endif
