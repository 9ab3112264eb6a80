/* volume_row.c - the row of a volume. See volume.h.
 *
 * It holds the bytes and files of the limit, the use and the unlinked files. If the volume has options, the flags and
 * the predecessor follow. */
#include "fs/accounts/quota.h"
#include "fs/varint.h"

enum { FLAG_NO_SNAPSHOTS = 1 };

struct fs_amount fs__amount_get(struct reader *in)
{
    struct fs_amount amount = {.bytes = varint_get(in)};
    amount.files = varint_get(in);
    return amount;
}

uint8_t *fs__amount_put(uint8_t *p, struct fs_amount amount)
{
    return varint_put(varint_put(p, amount.bytes), amount.files);
}

void fs__volume_put(struct omap *map, const struct fs_volume *volume)
{
    struct key k;
    uint8_t row[8 * VARINT_MAX];
    uint8_t *end = fs__amount_put(fs__amount_put(fs__amount_put(row, volume->limit), volume->used), volume->unlinked);
    if (volume->no_snapshots || volume->predecessor)
        end = varint_put(varint_put(end, volume->no_snapshots ? FLAG_NO_SNAPSHOTS : 0), volume->predecessor);
    omap_put(map, fs__key_id(&k, ROW_VOLUME, volume->id), slice_of(row, (size_t)(end - row)));
}

bool fs__volume_get(const struct omap *map, uint64_t id, struct fs_volume *out)
{
    struct key k;
    struct slice row;
    if (!id || !omap_get(map, fs__key_id(&k, ROW_VOLUME, id), &row)) return false;
    struct reader in = reader_of(row);
    *out = (struct fs_volume){.id = id, .limit = fs__amount_get(&in)};
    out->used = fs__amount_get(&in);
    out->unlinked = fs__amount_get(&in);
    if (reader_left(&in)) {
        out->no_snapshots = varint_get(&in) & FLAG_NO_SNAPSHOTS;
        out->predecessor = varint_get(&in);
    }
    return reader_done(&in);
}

bool fs_volume_get(const struct fs *fs, uint64_t id, struct fs_volume *out) { return fs__volume_get(fs->map, id, out); }

bool fs_volume_next(const struct fs *fs, uint64_t after, struct fs_volume *out)
{
    struct key k;
    struct omap_iter it;
    if (after == UINT64_MAX || !omap_seek(&it, fs->map, fs__key_id(&k, ROW_VOLUME, after + 1))) return false;
    struct slice key = omap_iter_key(&it);
    return key.p[0] == ROW_VOLUME && fs__key_is_id(key) && fs_volume_get(fs, fs__key_get_id(key), out);
}

uint64_t fs_volume_of(const struct fs *fs, uint64_t ino)
{
    struct inode n;
    return fs__inode_get(fs->map, ino, &n) ? 0 : n.volume;
}

bool fs_volume_owns(const struct fs *fs, uint64_t id, uint64_t past)
{
    struct fs_volume volume;
    return past == id || (past && fs_volume_get(fs, id, &volume) && volume.predecessor == past);
}
