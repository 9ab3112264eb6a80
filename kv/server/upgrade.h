/* upgrade.h - switches a cluster from the formats of 0.1.0 to the extended formats (batch 3 and image 4).
 *
 * The leader writes batch 3 as soon as every member is connected and supports it. Applying the first such batch sets
 * fs.extended on every replica, permanently. A cluster that holds no data yet does not wait for absent members. */
#ifndef QFS_KV_UPGRADE_H
#define QFS_KV_UPGRADE_H

#include "kv/server/server.h"

/* Returns true if clients may use the operations that 0.1.0 does not have. */
bool kv__extended(const struct kv_server *s);
/* Returns the version of the next batch that this leader proposes. */
uint8_t kv__batch_version(const struct kv_server *s);
/* Returns true if the cluster is ready to switch and needs a batch to do so. */
bool kv__upgrade_due(const struct kv_server *s);

#endif
