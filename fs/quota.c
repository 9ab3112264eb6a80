/* quota.c - see quota.h. */
#include "fs/quota.h"

/* ---- accounting ---- */

/* `sign` is 1 or -1. */
static void count_inode(struct fs_volume *volume, const struct inode *n, int64_t sign)
{
    struct fs_amount *amount = n->a.nlink ? &volume->used : &volume->unlinked;
    if (fs__is_volume_root(n)) return;
    amount->bytes += (uint64_t)sign * n->a.blocks * BLOCK_BYTES;
    amount->files += (uint64_t)sign;
}

/* A partial copy has no volume rows, and an unlinked file can outlive its volume. Neither is counted. */
void fs__quota_account(struct omap *map, uint64_t ino, const struct inode *next)
{
    struct inode stored;
    struct fs_volume volume;
    bool exists = fs__inode_get(map, ino, &stored) == 0;
    if (!exists && !next) return;
    if (exists && next && stored.a.blocks == next->a.blocks && !stored.a.nlink == !next->a.nlink) return;
    if (!fs_volume_get(&(struct fs){.map = map}, next ? next->volume : stored.volume, &volume)) return;
    if (exists) count_inode(&volume, &stored, -1);
    if (next) count_inode(&volume, next, 1);
    fs__volume_put(map, &volume);
}

/* ---- limits ---- */

static bool fits(uint64_t limit, uint64_t used, uint64_t unlinked, uint64_t more, bool named)
{
    if (!limit || !more) return true;
    if (!named) return used + unlinked + more <= limit;
    return used + more <= limit && used + unlinked + more <= 2 * limit;
}

static bool has_space(const struct fs_volume *v, struct fs_amount more, bool named)
{
    return fits(v->limit.bytes, v->used.bytes, v->unlinked.bytes, more.bytes, named) &&
           fits(v->limit.files, v->used.files, v->unlinked.files, more.files, named);
}

static bool is_rescue_area(const struct omap *map, uint64_t volume, uint64_t ino, struct slice name)
{
    struct omap_iter it;
    for (unsigned depth = 0; depth < FS_KEY_MAX; depth++) {
        if (slice_eq(name, slice_str(FS_RESCUE_NAME))) return true;
        if (ino == volume || !fs__seek_rows(&it, map, ROW_NAME, ino)) break;
        if (!fs__key_link_parts(omap_iter_key(&it), &ino, &name)) break;
    }
    return false;
}

/* A file always counts against its own growth. */
static struct fs_amount open_unlinked(const struct fs *fs, const struct inode *at)
{
    struct fs_amount open = {0};
    if (fs->open_unlinked) open = fs->open_unlinked(fs->open_unlinked_arg, at->volume);
    if (at->a.nlink == 0) open.bytes = max_u64(open.bytes, at->a.blocks * BLOCK_BYTES);
    return open;
}

/* `name` is the new entry if `at` is a directory. */
static int admit(const struct fs *fs, const struct fs_ctx *ctx, const struct inode *at, struct slice name,
                 struct fs_amount more)
{
    struct fs_volume volume;
    bool named = fs__is_dir(at) ? name.n > 0 : at->a.nlink > 0;
    if (!at->volume || ctx->overdraws || !fs_volume_get(fs, at->volume, &volume)) return 0;
    if (has_space(&volume, more, named)) return 0;
    if (fs->level >= LEVEL_0_4) volume.unlinked = open_unlinked(fs, at);
    if (has_space(&volume, more, named)) return 0;
    if (!is_rescue_area(fs->map, volume.id, at->a.ino, name)) return -EDQUOT;
    if (volume.limit.bytes) volume.limit.bytes += FS_RESCUE_BYTES;
    if (volume.limit.files) volume.limit.files += FS_RESCUE_FILES;
    return has_space(&volume, more, named) ? 0 : -EDQUOT;
}

int fs__quota_create(const struct fs *fs, const struct fs_ctx *ctx, const struct inode *dir, struct slice name,
                     struct fs_amount more)
{
    more.bytes = fs__blocks(more.bytes) * BLOCK_BYTES;
    return admit(fs, ctx, dir, name, more);
}

int fs__quota_replace(const struct fs *fs, const struct fs_ctx *ctx, const struct inode *n, uint64_t bytes)
{
    if (fs__blocks(bytes) <= n->a.blocks) return 0;
    const struct fs_amount more = {.bytes = (fs__blocks(bytes) - n->a.blocks) * BLOCK_BYTES};
    return admit(fs, ctx, n, (struct slice){0}, more);
}

int fs__quota_plan(const struct fs *fs, const struct fs_ctx *ctx, const struct data *d)
{
    uint64_t kept = d->leaves ? 0 : fs__allocated(&d->inode);
    return fs__quota_replace(fs, ctx, &d->inode, kept - min_u64(kept, d->plan.bytes_gone) + d->plan.bytes_come);
}

/* ---- checking ---- */

static bool matches_directories(const struct fs *fs, const struct inode *n)
{
    struct omap_iter it;
    struct slice name;
    uint64_t dir, expected = fs__is_volume_root(n) ? 0 : n->volume;
    for (bool ok = fs__seek_rows(&it, fs->map, ROW_NAME, n->a.ino); ok; ok = fs__next_row(&it, ROW_NAME, n->a.ino))
        if (!fs__key_link_parts(omap_iter_key(&it), &dir, &name) || fs_volume_of(fs, dir) != expected) return false;
    return true;
}

/* Subtracts every inode from its volume's row in `rest`, which must leave zeros. */
static uint64_t recount(const struct fs *fs, const struct fs *rest)
{
    struct omap_iter it;
    struct key k;
    struct inode n;
    struct fs_volume v;
    omap_seek(&it, fs->map, fs__key_id(&k, ROW_INODE, 0));
    for (; it.valid && fs__key_of_kind(omap_iter_key(&it), ROW_INODE); omap_next(&it)) {
        uint64_t ino = fs__key_get_id(omap_iter_key(&it));
        if (fs__inode_get(fs->map, ino, &n) || !matches_directories(fs, &n)) return ino;
        if (fs_volume_get(rest, n.volume, &v)) {
            count_inode(&v, &n, -1);
            fs__volume_put(rest->map, &v);
        } else if (n.volume && n.a.nlink) {
            return ino;
        }
    }
    for (v.id = 0; fs_volume_next(rest, v.id, &v);)
        if (fs_volume_of(fs, v.id) != v.id || v.used.bytes || v.used.files || v.unlinked.bytes || v.unlinked.files)
            return v.id;
    return 0;
}

uint64_t fs__quota_check(const struct fs *fs)
{
    const struct fs rest = {.map = omap_new()};
    for (struct fs_volume v = {0}; fs_volume_next(fs, v.id, &v);) fs__volume_put(rest.map, &v);
    uint64_t wrong = recount(fs, &rest);
    omap_free(rest.map);
    return wrong;
}
