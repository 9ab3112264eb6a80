/* scan.h - runs a query of kv/proto/scan.h to its end. */
#ifndef QFS_CLUSTER_SCAN_H
#define QFS_CLUSTER_SCAN_H

#include "admin/client/cluster.h"
#include "kv/proto/scan.h"

/* Stores the encoded items. Returns 0, or prints the error and returns an exit code. `action` completes "cannot". */
int scan_run(struct cli_client *client, struct kv_op op, uint64_t timeout_ms, const char *action, struct buf *items);

#endif
