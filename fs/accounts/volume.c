/* volume.c - finds volumes by path, and creates, changes and deletes them. See volume.h. */
#include <inttypes.h>

#include "base/format.h"
#include "base/omap_count.h"
#include "fs/dirent.h"
#include "fs/protect.h"
#include "fs/accounts/quota.h"
#include "fs/ops/remove.h"
#include "fs/keys/stamp.h"
#include "fs/snapshots/unsent.h"

#define ROOT_UMASK 022u

/* ---- finding ---- */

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

static bool append_name(void *out, uint64_t dir, struct slice name)
{
    put_u8(out, '/');
    put_bytes(out, name);
    return false;
}

void fs_volume_alias(const struct fs *fs, uint64_t id, struct buf *out)
{
    buf_printf(out, FS_VOLUME_ALIAS "%" PRIu64, id);
    fs_names(fs, id, append_name, out);
}

void fs_volume_label(const struct fs *fs, uint64_t id, struct buf *out)
{
    if (fs_volume_key(fs, id, out)) fs_volume_alias(fs, id, out);
}

/* ---- changing ---- */

static bool is_valid(struct fs_amount limit) { return limit.bytes <= FS_SIZE_MAX && limit.files <= FS_SIZE_MAX; }

bool fs__has_too_many_volumes(const struct fs *fs)
{
    unsigned count = 0;
    if (omap_count_at_most(fs->map, ROW_VOLUME) < FS_VOLUMES_MAX) return false;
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

/* As with mkdir(2), a default ACL replaces the umask. */
static int make_root(struct fs *fs, const struct fs_ctx *ctx, uint64_t parent, struct slice name)
{
    struct fs_ctx maker = *ctx;
    uint32_t mode = S_IFDIR | ACCESSPERMS;
    if (fs->level >= LEVEL_0_4)
        maker.caller.umask |= ROOT_UMASK;
    else
        mode &= ~ROOT_UMASK;
    return fs_mknod(fs, &maker, parent, name, mode, 0, (struct slice){0}, NULL);
}

int fs_volume_create(struct fs *fs, const struct fs_ctx *ctx, uint64_t parent, struct slice name,
                     const struct fs_volume *settings, struct fs_attr *out)
{
    struct inode dir, root;
    if (fs_volume_of(fs, parent)) return -EXDEV;
    int err = is_valid(settings->limit) ? load_parent(fs, parent, name, &dir) : -EINVAL;
    if (err) return err;
    err = fs__child_get(fs->map, parent, name, &root);
    if (!err) err = may_become_root(&root);
    if ((!err || err == -ENOENT) && fs__has_too_many_volumes(fs)) return -EMLINK;
    if (err == -ENOENT) err = make_root(fs, ctx, parent, name);
    if (err) return err;
    check(fs__child_get(fs->map, parent, name, &root) == 0);
    root.volume = root.a.ino;
    root.implicit = false;
    fs__stamp(fs, &root);
    fs__touch_attr(&root, ctx->now);
    fs__inode_put(fs->map, &root);
    struct fs_volume volume = {.id = root.volume, .limit = settings->limit, .predecessor = settings->predecessor};
    fs_volume_take_options(&volume, fs_volume_options(settings));
    fs__volume_put(fs->map, &volume);
    fs__unsent_note(fs, volume.id);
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

void fs_volume_switch(struct fs *fs, uint64_t id, uint32_t option, bool on)
{
    struct fs_volume volume;
    check(option == FS_VOLUME_EXCLUSIVE || option == FS_VOLUME_UNFINISHED || option == FS_VOLUME_NO_STANDBY);
    check(fs_volume_get(fs, id, &volume));
    fs_volume_take_options(&volume, (fs_volume_options(&volume) & ~option) | (on ? option : 0));
    fs__volume_put(fs->map, &volume);
    fs__unsent_note(fs, id);
}

int fs_volume_delete(struct fs *fs, const struct fs_ctx *ctx, uint64_t parent, struct slice name)
{
    struct inode dir, root;
    int err = load_parent(fs, parent, name, &dir);
    if (!err) err = fs__child_get(fs->map, parent, name, &root);
    if (err) return err;
    if (!fs__is_volume_root(&root)) return -ENODEV;
    err = root.a.size ? -ENOTEMPTY : fs__remove(fs, ctx, &dir, name, &root, false);
    if (!err) fs__volume_remove(fs, root.volume);
    return err;
}
