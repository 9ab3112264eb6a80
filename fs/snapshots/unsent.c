/* unsent.c - see unsent.h. */
#include "fs/snapshots/unsent.h"

#include <stdlib.h>

#include "base/format.h"
#include "base/scoped.h"
#include "fs/key.h"
#include "fs/snapshots/delta.h"

enum { PART_OPTION = 6, PART_LIST, ID_BYTES = sizeof(uint64_t) };

_Static_assert((FS_VOLUMES_MAX + 1) * (uint64_t)ID_BYTES <= OMAP_VALUE_MAX, "a list must fit in one row");

/* ---- the option ---- */

void fs__unsent_note(struct fs *fs, uint64_t volume)
{
    struct key k;
    struct fs_volume row;
    if (fs->level < LEVEL_0_15) return;
    const struct slice key = fs__key_pair(&k, ROW_OMITTED, PART_OPTION, volume);
    if (fs_volume_get(fs, volume, &row) && row.no_standby)
        omap_put(fs->map, key, slice_str(""));
    else
        omap_del(fs->map, key);
}

uint64_t fs_unsent_next(const struct fs *fs, uint64_t after)
{
    struct key k;
    struct omap_iter it;
    uint64_t id;
    if (!omap_seek(&it, fs->map, fs__key_pair(&k, ROW_OMITTED, PART_OPTION, after + 1))) return 0;
    const struct slice key = omap_iter_key(&it);
    return fs__key_of(key, ROW_OMITTED, PART_OPTION) && fs__key_second(key, &id) ? id : 0;
}

/* ---- lists ---- */

static struct slice get_row(const struct omap *map, uint32_t snapshot)
{
    struct key k;
    struct slice row;
    const bool found = omap_get(map, fs__key_pair(&k, ROW_OMITTED, PART_LIST, snapshot), &row);
    return found && row.n > ID_BYTES ? row : (struct slice){0};
}

struct slice fs__unsent_list(const struct omap *map, uint32_t snapshot)
{
    const struct slice row = get_row(map, snapshot);
    return row.n ? slice_after(row, ID_BYTES) : row;
}

uint64_t fs_unsent_bytes(const struct omap *map, uint32_t snapshot)
{
    const struct slice row = get_row(map, snapshot);
    return row.n ? load_u64(row.p) : 0;
}

static int compare_ids(const void *a, const void *b)
{
    return (load_u64(a) > load_u64(b)) - (load_u64(a) < load_u64(b));
}

bool fs__unsent_has(struct slice list, uint64_t volume)
{
    uint8_t id[ID_BYTES];
    store_u64(id, volume);
    return list.n && bsearch(id, list.p, list.n / ID_BYTES, ID_BYTES, compare_ids);
}

typedef bool selects_fn(const struct fs *fs, const struct fs_volume *volume, uint64_t arg);

/* A standby can hold more volumes than the limit while it imports. The list leaves out the further ones. */
static void save_list(struct fs *fs, uint32_t snapshot, selects_fn *selects, uint64_t arg)
{
    struct key k;
    struct fs_volume volume;
    SCOPED_BUF row = {0};
    uint64_t bytes = 0;
    put_u64(&row, bytes);
    for (uint64_t id = 0; row.n / ID_BYTES <= FS_VOLUMES_MAX && (id = fs_unsent_next(fs, id));) {
        if (!fs_volume_get(fs, id, &volume) || (selects && !selects(fs, &volume, arg))) continue;
        put_u64(&row, id);
        bytes += volume.used.bytes;
    }
    store_u64(row.p, bytes);
    if (row.n > ID_BYTES) omap_put(fs->map, fs__key_pair(&k, ROW_OMITTED, PART_LIST, snapshot), buf_slice(&row));
}

void fs__unsent_record(struct fs *fs, uint32_t snapshot)
{
    if (fs->level >= LEVEL_0_15) save_list(fs, snapshot, NULL, 0);
}

void fs__unsent_forget_snapshot(struct fs *fs, uint32_t snapshot)
{
    struct key k;
    if (fs->level >= LEVEL_0_15) omap_del(fs->map, fs__key_pair(&k, ROW_OMITTED, PART_LIST, snapshot));
}

/* ---- own volumes ---- */

bool fs__unsent_is_own(const struct fs *fs, uint64_t volume)
{
    return volume && fs__unsent_has(fs__unsent_list(fs->map, FS_DELTA_LIVE), volume);
}

bool fs_unsent_is_absent(const struct fs *fs, const struct fs_volume *volume)
{
    return volume->no_standby && !fs__unsent_is_own(fs, volume->id);
}

static bool has_files(const struct fs *fs, const struct fs_volume *volume, uint64_t unused)
{
    return volume->used.files;
}

void fs_unsent_keep_own(struct fs *fs) { save_list(fs, FS_DELTA_LIVE, has_files, 0); }

static bool is_own_or(const struct fs *fs, const struct fs_volume *volume, uint64_t added)
{
    return volume->id == added || fs__unsent_is_own(fs, volume->id);
}

void fs__unsent_add_own(struct fs *fs, uint64_t volume) { save_list(fs, FS_DELTA_LIVE, is_own_or, volume); }

void fs_unsent_release_own(struct fs *fs) { fs__unsent_forget_snapshot(fs, FS_DELTA_LIVE); }

bool fs__unsent_is_valid(const struct fs *fs, uint64_t part, uint64_t id, struct slice value)
{
    struct fs_volume volume;
    if (part == PART_OPTION) return value.n == 0 && fs_volume_get(fs, id, &volume) && volume.no_standby;
    return part == PART_LIST && value.n > ID_BYTES && value.n % ID_BYTES == 0 &&
           (id == FS_DELTA_LIVE || fs_snapshot_get(fs, id, &(struct fs_snapshot){0}));
}
