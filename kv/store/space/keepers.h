/* keepers.h - replies to the question which members keep a range of a file (base/locality.h).
 *
 * It looks at a fixed number of evenly spaced bytes, so its cost does not grow with the range or its extents. */
#ifndef QFS_KV_STORE_KEEPERS_H
#define QFS_KV_STORE_KEEPERS_H

#include "kv/store/query.h"

/* Executes a GETXATTR whose name passes locality_is_name(). The mount fills in the cluster and the reader. */
int kv__keepers_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);

#endif
