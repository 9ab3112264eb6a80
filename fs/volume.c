/* volume.c - see volume.h. A volume's row holds the bytes and files of its limit, its use and its unlinked files. */
#include "fs/dirent.h"
#include "fs/protect.h"
#include "fs/quota.h"
#include "fs/remove.h"
#include "fs/varint.h"

#define ROOT_MODE (S_IFDIR | 0755u)

/* ---- rows ---- */

static struct fs_amount get_amount(struct reader *in)
{
    struct fs_amount amount = {.bytes = varint_get(in)};
    amount.files = varint_get(in);
    return amount;
}

static uint8_t *put_amount(uint8_t *p, struct fs_amount amount)
{
    return varint_put(varint_put(p, amount.bytes), amount.files);
}

void fs__volume_put(struct omap *map, const struct fs_volume *volume)
{
    struct key k;
    uint8_t row[6 * VARINT_MAX];
    uint8_t *end = put_amount(put_amount(put_amount(row, volume->limit), volume->used), volume->unlinked);
    omap_put(map, fs__key_id(&k, ROW_VOLUME, volume->id), slice_of(row, (size_t)(end - row)));
}

bool fs_volume_get(const struct fs *fs, uint64_t id, struct fs_volume *out)
{
    struct key k;
    struct slice row;
    if (!id || !omap_get(fs->map, fs__key_id(&k, ROW_VOLUME, id), &row)) return false;
    struct reader in = reader_of(row);
    out->id = id;
    out->limit = get_amount(&in);
    out->used = get_amount(&in);
    out->unlinked = get_amount(&in);
    return reader_done(&in);
}

bool fs_volume_next(const struct fs *fs, uint64_t after, struct fs_volume *out)
{
    struct key k;
    struct omap_iter it;
    if (after == UINT64_MAX || !omap_seek(&it, fs->map, fs__key_id(&k, ROW_VOLUME, after + 1))) return false;
    struct slice key = omap_iter_key(&it);
    return key.p[0] == ROW_VOLUME && fs__key_is_id(key) && fs_volume_get(fs, fs__key_get_id(key), out);
}

/* ---- finding ---- */

uint64_t fs_volume_of(const struct fs *fs, uint64_t ino)
{
    struct inode n;
    return fs__inode_get(fs->map, ino, &n) ? 0 : n.volume;
}

uint64_t fs_volume_at(const struct fs *fs, struct slice key)
{
    struct fs_attr attr;
    return fs_walk(fs, key, &attr) == 0 && fs_volume_of(fs, attr.ino) == attr.ino ? attr.ino : 0;
}

int fs_volume_key(const struct fs *fs, uint64_t id, struct buf *out)
{
    struct omap_iter it;
    struct slice name;
    uint64_t parent;
    if (!fs__seek_rows(&it, fs->map, ROW_NAME, id)) return -ENOENT;
    return fs__key_link_parts(omap_iter_key(&it), &parent, &name) ? fs_path(fs, parent, name, out) : -EUCLEAN;
}

/* ---- changing ---- */

static bool is_valid(struct fs_amount limit) { return limit.bytes <= FS_SIZE_MAX && limit.files <= FS_SIZE_MAX; }

static bool has_too_many(const struct fs *fs)
{
    unsigned count = 0;
    for (struct fs_volume v = {0}; fs_volume_next(fs, v.id, &v);) count++;
    return count >= FS_VOLUMES_MAX;
}

static int load_parent(const struct fs *fs, uint64_t parent, struct slice name, struct inode *dir)
{
    int err = fs__name_check(name);
    if (!err && (fs__is_dot(name) || fs__is_dotdot(name))) err = -EINVAL;
    return err ? err : fs__dir_get(fs->map, parent, dir);
}

static int may_become_root(const struct inode *n)
{
    if (!fs__is_dir(n)) return -ENOTDIR;
    if (n->volume) return -EEXIST;
    return n->a.size ? -ENOTEMPTY : fs__may_modify(n);
}

int fs_volume_create(struct fs *fs, const struct fs_ctx *ctx, uint64_t parent, struct slice name,
                     struct fs_amount limit, struct fs_attr *out)
{
    struct inode dir, root;
    if (fs_volume_of(fs, parent)) return -EXDEV;
    int err = is_valid(limit) ? load_parent(fs, parent, name, &dir) : -EINVAL;
    if (err) return err;
    err = fs__child_get(fs->map, parent, name, &root);
    if (!err) err = may_become_root(&root);
    if ((!err || err == -ENOENT) && has_too_many(fs)) return -EMLINK;
    if (err == -ENOENT) err = fs_mknod(fs, ctx, parent, name, ROOT_MODE, 0, (struct slice){0}, NULL);
    if (err) return err;
    check(fs__child_get(fs->map, parent, name, &root) == 0);
    root.volume = root.a.ino;
    root.implicit = false;
    fs__touch_attr(&root, ctx->now);
    fs__inode_put(fs->map, &root);
    fs__volume_put(fs->map, &(struct fs_volume){.id = root.volume, .limit = limit});
    fs__attr_out(&root, out);
    return 0;
}

int fs_volume_set(struct fs *fs, uint64_t id, struct fs_amount limit)
{
    struct fs_volume volume;
    if (!is_valid(limit)) return -EINVAL;
    if (!fs_volume_get(fs, id, &volume)) return -ENODEV;
    volume.limit = limit;
    fs__volume_put(fs->map, &volume);
    return 0;
}

int fs_volume_delete(struct fs *fs, const struct fs_ctx *ctx, uint64_t parent, struct slice name)
{
    struct key k;
    struct inode dir, root;
    int err = load_parent(fs, parent, name, &dir);
    if (!err) err = fs__child_get(fs->map, parent, name, &root);
    if (err) return err;
    if (!fs__is_volume_root(&root)) return -ENODEV;
    err = root.a.size ? -ENOTEMPTY : fs__remove(fs, ctx, &dir, name, &root, false);
    if (!err) omap_del(fs->map, fs__key_id(&k, ROW_VOLUME, root.volume));
    return err;
}
