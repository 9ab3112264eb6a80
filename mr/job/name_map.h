/* name_map.h - uses an omap to map names of any length to numbers. Its keys are hashes of 128 bits. */
#ifndef QFS_MR_JOB_NAME_MAP_H
#define QFS_MR_JOB_NAME_MAP_H

#include "base/base.h"

static inline void mr__name_put(struct omap *map, struct slice name, uint64_t number)
{
    uint64_t key[] = {hash64(1, name.p, name.n), hash64(2, name.p, name.n)};
    omap_put(map, slice_of(key, sizeof key), slice_of(&number, sizeof number));
}

/* `number` may be NULL. */
static inline bool mr__name_get(const struct omap *map, struct slice name, uint64_t *number)
{
    uint64_t key[] = {hash64(1, name.p, name.n), hash64(2, name.p, name.n)};
    struct slice value;
    if (!omap_get(map, slice_of(key, sizeof key), &value)) return false;
    if (number) memcpy(number, value.p, sizeof *number);
    return true;
}

#endif
