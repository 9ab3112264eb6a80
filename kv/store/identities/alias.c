/* alias.c - see alias.h. */
#include "kv/store/identities/alias.h"

#include "kv/path.h"

struct row_key {
    uint8_t bytes[1 + sizeof(uint64_t)];
};

static struct slice key_of(struct row_key *row, struct slice key)
{
    row->bytes[0] = ROW_VOLUME_ALIAS;
    store_u64(row->bytes + 1, hash64(0, key.p, key.n));
    return slice_of(row->bytes, sizeof row->bytes);
}

uint64_t kv__alias_find(const struct fs *fs, struct slice key)
{
    struct row_key row;
    struct slice value;
    uint64_t volume = fs_volume_at(fs, key);
    if (volume || !omap_get(fs->map, key_of(&row, key), &value)) return volume;
    struct reader in = reader_of(value);
    volume = get_u64(&in);
    uint64_t dir = get_u64(&in);
    if (!slice_eq(get_bytes(&in, reader_left(&in)), key)) return 0;
    return fs_child(fs, dir, kv_path_last(&key), NULL) == volume ? volume : 0;
}

bool kv__alias_redirect(const struct fs *fs, struct slice key, uint64_t volume, struct kv_op *lookup)
{
    uint64_t dir = FS_ROOT_INO;
    if (kv__is_placeholder(lookup->ino) && slice_eq(lookup->name, slice_str("."))) return true;
    for (uint64_t depth = 0; key.n; depth++) {
        struct slice name = kv_path_next(&key);
        bool here = (dir && lookup->ino == dir) || lookup->ino == (KV_ALIAS_PLACEHOLDER | depth);
        if (here && slice_eq(lookup->name, name)) {
            lookup->ino = key.n ? KV_ALIAS_PLACEHOLDER | (depth + 1) : volume;
            lookup->name = slice_str(".");
            return true;
        }
        dir = fs_child(fs, dir, name, NULL);
    }
    return false;
}

void kv__alias_add(struct fs *fs, uint64_t volume)
{
    struct row_key row;
    struct buf key = {0}, value = {0};
    if (fs->level >= LEVEL_0_4 && fs_volume_key(fs, volume, &key) == 0) {
        put_u64(&value, volume);
        put_u64(&value, fs_child(fs, volume, slice_str(".."), NULL));
        put_bytes(&value, buf_slice(&key));
        omap_put(fs->map, key_of(&row, buf_slice(&key)), buf_slice(&value));
    }
    buf_free(&key);
    buf_free(&value);
}

void kv__alias_remove(struct fs *fs, uint64_t volume)
{
    struct omap_iter it;
    struct row_key row = {{ROW_VOLUME_ALIAS}};
    struct slice from = slice_of(row.bytes, sizeof row.bytes);
    for (omap_seek(&it, fs->map, from); it.valid && omap_iter_key(&it).p[0] == ROW_VOLUME_ALIAS;) {
        struct reader in = reader_of(omap_iter_value(&it));
        if (get_u64(&in) != volume || omap_iter_key(&it).n != from.n) {
            omap_next(&it);
            continue;
        }
        memcpy(row.bytes, omap_iter_key(&it).p, from.n);
        omap_del(fs->map, from);
        omap_seek(&it, fs->map, from);
    }
}
