/* packing.c - see packing.h. */
#include "fs/data/packing.h"

#include "fs/varint.h"

enum { SETTING, PLAIN, STORED, NUMBERS };

static void load(const struct omap *map, uint64_t id, uint64_t *numbers, unsigned count)
{
    struct key k;
    struct slice row;
    struct reader in = reader_of(omap_get(map, fs__key_id(&k, ROW_PACKING, id), &row) ? row : slice_str(""));
    for (unsigned i = 0; i < count; i++) numbers[i] = varint_get(&in);
}

static void save(struct omap *map, uint64_t id, const uint64_t *numbers, unsigned count)
{
    struct key k;
    uint8_t row[NUMBERS * VARINT_MAX], *end = row;
    uint64_t any = 0;
    for (unsigned i = 0; i < count; i++) {
        end = varint_put(end, numbers[i]);
        any |= numbers[i];
    }
    if (any)
        omap_put(map, fs__key_id(&k, ROW_PACKING, id), slice_of(row, (size_t)(end - row)));
    else
        omap_del(map, fs__key_id(&k, ROW_PACKING, id));
}

bool fs_compression(const struct fs *fs)
{
    uint64_t totals[NUMBERS];
    load(fs->map, 0, totals, NUMBERS);
    return totals[SETTING];
}

int fs_set_compression(struct fs *fs, bool on)
{
    uint64_t totals[NUMBERS];
    if (fs->level < LEVEL_0_9) return -EOPNOTSUPP;
    load(fs->map, 0, totals, NUMBERS);
    totals[SETTING] = on;
    save(fs->map, 0, totals, NUMBERS);
    return 0;
}

uint64_t fs_stored_bytes(const struct fs *fs)
{
    uint64_t totals[NUMBERS];
    struct fs_usage usage;
    load(fs->map, 0, totals, NUMBERS);
    fs_usage(fs, &usage);
    return usage.bytes - min_u64(usage.bytes, totals[PLAIN]) + totals[STORED];
}

/* The row of a file has no setting. */
static unsigned first_number(uint64_t ino) { return ino ? PLAIN : SETTING; }

struct fs_packed_sums fs__packing_of(const struct omap *map, uint64_t ino)
{
    uint64_t numbers[NUMBERS] = {0};
    load(map, ino, numbers + first_number(ino), NUMBERS - first_number(ino));
    return (struct fs_packed_sums){(int64_t)numbers[PLAIN], (int64_t)numbers[STORED]};
}

uint64_t fs__excess(const struct omap *map, uint64_t ino)
{
    const struct fs_packed_sums sums = fs__packing_of(map, ino);
    return sums.stored > sums.plain ? (uint64_t)sums.stored - (uint64_t)sums.plain : 0;
}

static void add_to_row(struct omap *map, uint64_t ino, struct fs_packed_sums change)
{
    uint64_t numbers[NUMBERS] = {0};
    const unsigned first = first_number(ino);
    load(map, ino, numbers + first, NUMBERS - first);
    numbers[PLAIN] += (uint64_t)change.plain;
    numbers[STORED] += (uint64_t)change.stored;
    save(map, ino, numbers + first, NUMBERS - first);
}

void fs__packing_add(struct omap *map, uint64_t ino, struct fs_packed_sums change)
{
    check(ino != 0);
    add_to_row(map, ino, change);
    add_to_row(map, 0, change);
}

struct fs_packed_sums fs__packing_sums(const struct omap *map)
{
    struct key k;
    struct omap_iter it;
    uint64_t plain = 0, stored = 0;
    omap_seek(&it, map, fs__key_id(&k, ROW_PACKING, 1));
    for (; it.valid && fs__key_of_kind(omap_iter_key(&it), ROW_PACKING); omap_next(&it)) {
        const struct fs_packed_sums file = fs__packing_of(map, fs__key_get_id(omap_iter_key(&it)));
        plain += (uint64_t)file.plain;
        stored += (uint64_t)file.stored;
    }
    return (struct fs_packed_sums){(int64_t)plain, (int64_t)stored};
}
