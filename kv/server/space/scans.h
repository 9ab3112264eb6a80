/* scans.h - runs the queries of kv/proto/scan.h on a copy-on-write copy of the map, one step per loop iteration. */
#ifndef QFS_KV_SERVER_SCANS_H
#define QFS_KV_SERVER_SCANS_H

#include "kv/server/server.h"

#define KV_SCANS_MAX    16u
#define KV_SCAN_IDLE_NS (30 * NS_PER_S) /* The leader drops a scan whose client has stopped asking. */

static inline bool kv__is_scan(enum kv_code code) { return code == KV_DU || code == KV_SNAPSHOT_DRY_RUN; }

void kv__scans_init(struct kv_server *s);
void kv__scans_free(struct kv_server *s);
/* Does one step, and sets res->more unless the page is complete. Repeating a complete query gives the same page. */
void kv__scans_query(const struct kv__query *q, struct kv__result *res);
/* Drops the scan of a connection that has closed. */
void kv__scans_forget(struct kv__conn *c);

#endif
