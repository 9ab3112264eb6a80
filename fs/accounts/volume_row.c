/* volume_row.c - the row of a volume. See volume.h.
 *
 * It holds the bytes and files of the limit, the use and the unlinked files. If the volume has options, the flags and
 * the predecessor follow. The advice has a row of its own, whose key continues with the byte "a". */
#include "fs/accounts/quota.h"
#include "fs/data/parity_mark.h"
#include "fs/varint.h"

uint32_t fs_volume_options(const struct fs_volume *volume)
{
    return (volume->no_snapshots ? FS_VOLUME_NO_SNAPSHOTS : 0) | (volume->exclusive ? FS_VOLUME_EXCLUSIVE : 0) |
           (volume->parity ? FS_VOLUME_PARITY : 0) | (volume->unfinished ? FS_VOLUME_UNFINISHED : 0) |
           (volume->no_standby ? FS_VOLUME_NO_STANDBY : 0) | volume->write_mode;
}

void fs_volume_take_options(struct fs_volume *volume, uint32_t options)
{
    volume->no_snapshots = options & FS_VOLUME_NO_SNAPSHOTS;
    volume->exclusive = options & FS_VOLUME_EXCLUSIVE;
    volume->parity = options & FS_VOLUME_PARITY;
    volume->unfinished = options & FS_VOLUME_UNFINISHED;
    volume->no_standby = options & FS_VOLUME_NO_STANDBY;
    volume->write_mode = options & FS_VOLUME_WRITE_MODES;
}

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
    const uint32_t options = fs_volume_options(volume);
    if (options || volume->predecessor) end = varint_put(varint_put(end, options), volume->predecessor);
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
        fs_volume_take_options(out, (uint32_t)varint_get(&in));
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

bool fs_volume_has_parity(const struct fs *fs, uint64_t id)
{
    struct fs_volume volume;
    return id && fs_volume_get(fs, id, &volume) && volume.parity;
}

bool fs_has_parity_volume(const struct fs *fs)
{
    for (struct fs_volume volume = {0}; fs_volume_next(fs, volume.id, &volume);)
        if (volume.parity) return true;
    return false;
}

int fs_volume_set_write_mode(struct fs *fs, uint64_t id, uint8_t mode)
{
    struct fs_volume volume;
    if (!fs_volume_get(fs, id, &volume)) return -ENODEV;
    volume.write_mode = mode;
    fs__volume_put(fs->map, &volume);
    return 0;
}

struct slice fs_volume_advice(const struct fs *fs, uint64_t id)
{
    struct key k;
    struct slice advice;
    return omap_get(fs->map, fs__key_name(&k, ROW_VOLUME, id, slice_str("a")), &advice) ? advice : (struct slice){0};
}

void fs_volume_advise(struct fs *fs, uint64_t id, struct slice advice)
{
    struct key k;
    const struct slice key = fs__key_name(&k, ROW_VOLUME, id, slice_str("a"));
    check(advice.n <= FS_VOLUME_ADVICE_MAX);
    if (advice.n)
        omap_put(fs->map, key, advice);
    else
        omap_del(fs->map, key);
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
