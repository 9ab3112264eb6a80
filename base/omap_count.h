/* omap_count.h (public) - estimates how many rows a part of a map has, without visiting them. */
#ifndef QFS_OMAP_COUNT_H
#define QFS_OMAP_COUNT_H

#include "base/omap.h"

/* Returns at least the number of rows whose keys start with this byte, and less than a page of rows more. The excess
 * depends on the map's shape, so it must decide no replicated result. The map must not be a view. */
uint64_t omap_count_at_most(const struct omap *m, uint8_t first_byte);

#endif
