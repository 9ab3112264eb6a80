/* cleared.c - see cleared.h. */
#include "kv/store/cluster/cleared.h"

#include <inttypes.h>

#include "base/format.h"
#include "fs/fs.h"

struct cleared {
    uint64_t id, event, index;
};

static struct buf key_of(uint64_t id)
{
    struct buf key = {0};
    put_u8(&key, ROW_CLEARED);
    put_u64(&key, id);
    return key;
}

/* Returns the number of rows. There is one too many while a row is being added. */
static unsigned load_all(const struct omap *map, struct cleared rows[KV_CLEARED_MAX + 1])
{
    static const uint8_t prefix[] = {ROW_CLEARED};
    struct omap_iter it;
    unsigned count = 0;
    bool more = omap_seek(&it, map, slice_of(prefix, sizeof prefix));
    for (; more && omap_iter_key(&it).p[0] == ROW_CLEARED && count <= KV_CLEARED_MAX; more = omap_next(&it)) {
        struct reader key = reader_of(slice_after(omap_iter_key(&it), sizeof prefix));
        struct reader value = reader_of(omap_iter_value(&it));
        struct cleared *row = &rows[count++];
        row->id = get_u64(&key);
        row->event = get_u64(&value);
        row->index = get_u64(&value);
    }
    return count;
}

static void drop_surplus(struct omap *map)
{
    struct cleared rows[KV_CLEARED_MAX + 1];
    unsigned count = load_all(map, rows), oldest = 0;
    if (count <= KV_CLEARED_MAX) return;
    for (unsigned i = 1; i < count; i++)
        if (rows[i].index < rows[oldest].index) oldest = i;
    struct buf key = key_of(rows[oldest].id);
    omap_del(map, buf_slice(&key));
    buf_free(&key);
}

int kv__cleared_add(struct omap *map, uint64_t id, uint64_t event, uint64_t index)
{
    struct buf key = key_of(id), value = {0};
    put_u64(&value, event);
    put_u64(&value, index);
    omap_put(map, buf_slice(&key), buf_slice(&value));
    buf_free(&key);
    buf_free(&value);
    drop_surplus(map);
    return 0;
}

void kv__cleared_status(const struct omap *map, struct buf *out)
{
    struct cleared rows[KV_CLEARED_MAX + 1];
    unsigned count = load_all(map, rows);
    for (unsigned i = 0; i < count; i++)
        buf_printf(out, "cleared.%016" PRIx64 " 0x%" PRIx64 "\n", rows[i].id, rows[i].event);
}
