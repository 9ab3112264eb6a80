/* segments.h - answers DELTA_READ, which passes packed blocks on as they are. See struct kv_segment. */
#ifndef QFS_KV_STORE_SEGMENTS_H
#define QFS_KV_STORE_SEGMENTS_H

#include "kv/store/query.h"

int kv__segments_read(const struct fs *tree, const struct kv_op *op, struct kv__result *res);

#endif
