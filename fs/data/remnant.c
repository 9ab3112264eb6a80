/* remnant.c - the row that counts the remnants: see remnant.h. */
#include "fs/data/move.h"

static const uint8_t TOTALS_KEY[] = {ROW_REMNANTS};

struct fs_remnants fs_remnants(const struct fs *fs)
{
    struct slice row;
    if (!omap_get(fs->map, slice_of(TOTALS_KEY, sizeof TOTALS_KEY), &row)) return (struct fs_remnants){0};
    struct reader in = reader_of(row);
    const uint64_t bytes = get_u64(&in);
    return (struct fs_remnants){bytes, get_u64(&in)};
}

static void save_totals(struct fs *fs, struct fs_remnants totals)
{
    uint8_t row[2 * sizeof(uint64_t)];
    store_u64(row, totals.bytes);
    store_u64(row + sizeof(uint64_t), totals.moved_index);
    if (totals.bytes || totals.moved_index)
        omap_put(fs->map, slice_of(TOTALS_KEY, sizeof TOTALS_KEY), slice_of(row, sizeof row));
    else
        omap_del(fs->map, slice_of(TOTALS_KEY, sizeof TOTALS_KEY));
}

void fs__remnants_add(struct fs *fs, int64_t bytes)
{
    struct fs_remnants totals = fs_remnants(fs);
    totals.bytes += (uint64_t)bytes;
    save_totals(fs, totals);
}

void fs__remnants_note_move(struct fs *fs, uint64_t index)
{
    save_totals(fs, (struct fs_remnants){fs_remnants(fs).bytes, index});
}
