/* record.c - finds the record of a snapshot by its id. See snapshot.h. */
#include "fs/dirent.h"
#include "fs/snapshots/history.h"

static bool decode(const struct omap_iter *it, struct fs_snapshot *out)
{
    if (!it->valid || !fs__key_of_kind(omap_iter_key(it), ROW_SNAPSHOT)) return false;
    struct reader in = reader_of(omap_iter_value(it));
    out->id = (uint32_t)fs__key_get_id(omap_iter_key(it));
    out->kind = get_u8(&in);
    out->index = get_u64(&in);
    out->time = get_i64(&in);
    out->next_ino = get_u64(&in);
    out->files = get_u64(&in);
    out->bytes = get_u64(&in);
    out->name = get_slice16(&in);
    return reader_done(&in) && fs__name_check(out->name) == 0;
}

bool fs__snapshot_at_most(const struct fs *fs, uint32_t id, struct fs_snapshot *out)
{
    struct key k;
    struct omap_iter it;
    omap_seek_le(&it, fs->map, fs__key_id(&k, ROW_SNAPSHOT, id));
    return decode(&it, out);
}

bool fs_snapshot_get(const struct fs *fs, uint64_t id, struct fs_snapshot *out)
{
    return fs__snapshot_at_most(fs, (uint32_t)id, out) && out->id == id;
}

bool fs_snapshot_next(const struct fs *fs, uint32_t after, struct fs_snapshot *out)
{
    struct key k;
    struct omap_iter it;
    omap_seek(&it, fs->map, fs__key_id(&k, ROW_SNAPSHOT, (uint64_t)after + 1));
    return decode(&it, out);
}
