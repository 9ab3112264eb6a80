/* volume_schedule.c - see volume_schedule.h. */
#include "kv/store/snapshots/volume_schedule.h"

#include "base/affix.h"
#include "fs/snapshots/of_volume.h"
#include "kv/proto/volume_snapshots.h"

enum part { PART_SCHEDULE = FS_PART_OF_STORE, PART_FROM, PART_UNTIL, PART_CLAIMS, PART_PROMISES, PART_LAST_KEY };

/* ---- keys ---- */

#define KEY(...) ROW_KEY(ROW_VOLUME_SNAPSHOT, __VA_ARGS__)

/* Reads the numbers that follow the part. Returns false unless the iterator is at a row of that part. */
static bool read_key(const struct omap_iter *it, enum part part, uint64_t *numbers, unsigned count)
{
    const struct slice prefix = KEY(part);
    if (!it->valid || !slice_starts_with(omap_iter_key(it), prefix)) return false;
    struct slice rest = slice_after(omap_iter_key(it), prefix.n);
    for (unsigned i = 0; i < count; i++) {
        if (!load_ordered(rest, &numbers[i])) return false;
        rest = slice_after(rest, ORDERED_KEY(numbers[i]).n);
    }
    return true;
}

/* ---- schedules ---- */

struct kv__volume_schedule kv__volume_schedule_load(const struct omap *map, uint64_t volume)
{
    struct kv__volume_schedule row = {0};
    struct slice bytes;
    if (!omap_get(map, KEY(PART_SCHEDULE, volume), &bytes)) return row;
    struct reader in = reader_of(bytes);
    kv_schedule_decode(&in, &row.schedule);
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++) row.slot[kind] = get_u64(&in);
    row.idle_from = get_u64(&in);
    row.idle_until = get_u64(&in);
    return reader_done(&in) ? row : (struct kv__volume_schedule){0};
}

void kv__volume_schedule_save(struct omap *map, uint64_t volume, const struct kv__volume_schedule *row)
{
    const struct kv__volume_schedule old = kv__volume_schedule_load(map, volume);
    struct buf bytes = {0};
    check(volume && row->idle_from <= row->idle_until);
    omap_del(map, KEY(PART_FROM, old.idle_from, volume));
    omap_del(map, KEY(PART_UNTIL, old.idle_until, volume));
    if (kv_schedule_total(&row->schedule) == 0) {
        omap_del(map, KEY(PART_SCHEDULE, volume));
        return;
    }
    kv_schedule_encode(&row->schedule, &bytes);
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++) put_u64(&bytes, row->slot[kind]);
    put_u64(&bytes, row->idle_from);
    put_u64(&bytes, row->idle_until);
    omap_put(map, KEY(PART_SCHEDULE, volume), buf_slice(&bytes));
    omap_put(map, KEY(PART_FROM, row->idle_from, volume), slice_str(""));
    omap_put(map, KEY(PART_UNTIL, row->idle_until, volume), slice_str(""));
    buf_free(&bytes);
}

uint64_t kv__volume_schedule_next(const struct omap *map, uint64_t after)
{
    struct omap_iter it;
    uint64_t volume;
    if (after == UINT64_MAX) return 0;
    omap_seek(&it, map, KEY(PART_SCHEDULE, after + 1));
    return read_key(&it, PART_SCHEDULE, &volume, 1) ? volume : 0;
}

uint64_t kv__volume_schedule_due(const struct omap *map, uint64_t now_s)
{
    enum { TIME, VOLUME, NUMBERS };
    struct omap_iter it;
    uint64_t found[NUMBERS];
    omap_seek_le(&it, map, KEY(PART_FROM, UINT64_MAX, UINT64_MAX));
    if (!read_key(&it, PART_FROM, found, NUMBERS)) return 0;
    if (found[TIME] > now_s) return found[VOLUME];
    omap_next(&it);
    return read_key(&it, PART_UNTIL, found, NUMBERS) && found[TIME] <= now_s ? found[VOLUME] : 0;
}

/* ---- what a standby needs after the source has changed or deleted a volume ---- */

static struct slice load_bytes(const struct omap *map, struct slice key)
{
    struct slice value;
    return omap_get(map, key, &value) ? value : slice_str("");
}

static void save_bytes(struct omap *map, struct slice key, struct slice value)
{
    if (value.n)
        omap_put(map, key, value);
    else
        omap_del(map, key);
}

struct slice kv__volume_promises_load(const struct omap *map, uint64_t volume)
{
    return load_bytes(map, KEY(PART_PROMISES, volume));
}

void kv__volume_promises_save(struct omap *map, uint64_t volume, struct slice promises)
{
    save_bytes(map, KEY(PART_PROMISES, volume), promises);
}

struct slice kv__volume_last_key_load(const struct omap *map, uint64_t volume)
{
    return load_bytes(map, KEY(PART_LAST_KEY, volume));
}

void kv__volume_last_key_save(struct omap *map, uint64_t volume, struct slice key)
{
    save_bytes(map, KEY(PART_LAST_KEY, volume), key);
}

/* ---- claims ---- */

uint32_t kv__volume_claims_load(const struct omap *map)
{
    struct slice row;
    return omap_get(map, KEY(PART_CLAIMS), &row) && row.n == sizeof(uint32_t) ? load_u32(row.p) : 0;
}

void kv__volume_claims_save(struct omap *map, uint32_t claims)
{
    uint8_t row[sizeof claims];
    store_u32(row, claims);
    if (claims)
        omap_put(map, KEY(PART_CLAIMS), slice_of(row, sizeof row));
    else
        omap_del(map, KEY(PART_CLAIMS));
}
