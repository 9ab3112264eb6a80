/* version_order.h - the order of `sort -V`. */
#ifndef QFS_MR_JOB_VERSION_ORDER_H
#define QFS_MR_JOB_VERSION_ORDER_H

#include "base/base.h"

/* Appends bytes that memcmp() orders as `sort -V` orders `text`. Job descriptions store them as range boundaries, so
 * the encoding must not change. */
void mr__version_order_encode(struct buf *out, struct slice text);

#endif
