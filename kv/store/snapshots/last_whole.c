/* last_whole.c - see last_whole.h. */
#include "kv/store/snapshots/last_whole.h"

enum { KEY_BYTES = 1 + ORDERED_MAX };

static struct slice key_of(uint8_t key[KEY_BYTES], uint64_t member)
{
    key[0] = ROW_SCHEDULE;
    return slice_of(key, 1 + store_ordered(key + 1, member));
}

void kv__last_whole_exec(struct omap *map, const struct kv_op *op)
{
    uint8_t key[KEY_BYTES], value[sizeof(uint32_t)];
    store_u32(value, (uint32_t)op->off2);
    if (load_u32(value))
        omap_put(map, key_of(key, op->off), slice_of(value, sizeof value));
    else
        omap_del(map, key_of(key, op->off));
}

uint32_t kv__last_whole_of(const struct omap *map, uint64_t member)
{
    uint8_t key[KEY_BYTES];
    struct slice value;
    return omap_get(map, key_of(key, member), &value) && value.n == sizeof(uint32_t) ? load_u32(value.p) : 0;
}

bool kv__last_whole_next(const struct omap *map, struct kv__last_whole *row)
{
    uint8_t key[KEY_BYTES];
    struct omap_iter it;
    if (row->member == UINT64_MAX || !omap_seek(&it, map, key_of(key, row->member + 1))) return false;
    struct slice found = omap_iter_key(&it);
    if (found.p[0] != ROW_SCHEDULE || !load_ordered(slice_sub(found, 1, found.n - 1), &row->member)) return false;
    row->snapshot = kv__last_whole_of(map, row->member);
    return true;
}

bool kv__is_last_whole(const struct omap *map, uint32_t snapshot)
{
    for (struct kv__last_whole row = {0}; kv__last_whole_next(map, &row);)
        if (row.snapshot == snapshot) return true;
    return false;
}
