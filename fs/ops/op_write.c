/* op_write.c - writing, and sharing extents between files. */
#include "fs/data/data.h"
#include "fs/data/parity_mark.h"
#include "fs/protect.h"
#include "fs/accounts/quota.h"

/* With `pack`, only the length of `data` is used. */
static int write_range(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, uint64_t off, bool append, struct slice data,
                       const struct fs_pack *pack, struct fs_loc loc, struct fs_attr *out, uint64_t *at)
{
    struct data d;
    int err = fs__data_init(&d, fs, ino);
    if (!err) err = append ? fs__may_append(&d.inode) : fs__may_modify(&d.inode);
    if (err) return err;
    if (append) off = d.inode.a.size;
    err = fs__range_check(off, data.n);
    if (!err && data.n > UINT32_MAX) err = -EFBIG;
    if (err) return err;
    if (data.n) {
        uint64_t size = max_u64(d.inode.a.size, off + data.n);
        err = pack ? fs__data_plan_extent(&d, fs, &(struct extent){.off = off, .len = pack->plain, .loc = loc, .pack = *pack})
                   : fs__data_plan_write(&d, fs, off, data, loc, size);
        if (!err) err = fs__quota_plan(fs, ctx, &d);
        if (!err) {
            fs__data_apply(&d, fs, ctx, size, off, off + data.n);
            fs__data_store(&d, fs);
        }
        fs__plan_free(&d.plan);
        if (err) return err;
    }
    fs__attr_out(&d.inode, out);
    if (at) *at = off;
    return 0;
}

int fs_write(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, uint64_t off, bool append, struct slice data,
             struct fs_loc loc, struct fs_attr *out, uint64_t *at)
{
    return write_range(fs, ctx, ino, off, append, data, NULL, loc, out, at);
}

int fs_write_packed(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, uint64_t off, bool append,
                    const struct fs_pack *pack, struct fs_loc loc, struct fs_attr *out, uint64_t *at)
{
    check(pack->sizes && pack->position == 0);
    if (fs->level < LEVEL_0_9) return -EOPNOTSUPP;
    return write_range(fs, ctx, ino, off, append, slice_of(NULL, pack->plain), pack, loc, out, at);
}

/* Data that entered a parity volume without a mark would not be coded. That is no loss if it comes from such a volume,
 * or from the same file before its adoption. */
static int check_entering(const struct fs *fs, const struct inode *source, const struct data *d)
{
    if (source->volume == d->inode.volume || !fs_volume_has_parity(fs, d->inode.volume)) return 0;
    const uint64_t origin = source->volume ? source->volume : fs_volume_of(fs, source->a.ino);
    if (fs->level >= LEVEL_0_15 && fs_volume_has_parity(fs, origin)) return 0;
    for (size_t i = 0; i < d->plan.add.n; i++)
        if (fs__extent_in_log(&d->plan.add.v[i]) && !fs_is_marked(fs, d->plan.add.v[i].loc)) return -EXDEV;
    return 0;
}

/* `from` is the tree that holds the source. */
static int64_t copy_range(struct fs *fs, const struct fs_ctx *ctx, const struct fs *from, uint64_t ino, uint64_t off,
                          uint64_t to_ino, uint64_t to_off, uint64_t len, struct fs_attr *out)
{
    struct inode source;
    struct data d;
    int err = fs__regular_get(from->map, ino, &source);
    if (!err) err = fs__data_init(&d, fs, to_ino);
    if (!err) err = fs__may_modify(&d.inode);
    if (err) return err;
    len = off < source.a.size ? min_u64(len, source.a.size - off) : 0;
    err = fs__range_check(to_off, len);
    if (err) return err;
    if (from == fs && ino == to_ino && len && off < to_off + len && to_off < off + len) return -EINVAL;
    if (len) {
        uint64_t end, to_end;
        unsigned most = fs_unswept(fs) ? fs__step(fs) : PIECES_MAX;     /* copies must not outrun fs_sweep */
        unsigned max = fs->freed > most ? PIECES_LATE : most;
        if (from->view && fs->level >= LEVEL_0_4) max = fs->freed > FS_VIEW_EXTENTS ? PIECES_LATE : FS_VIEW_EXTENTS;
        err = fs__extent_reach(from->map, source.contents, off, off + len, max, &end);
        if (!err) err = fs__extent_reach(fs->map, d.inode.contents, to_off, to_off + len, max, &to_end);
        if (err) return err;
        len = min_u64(end - off, to_end - to_off);
        err = fs__plan_init_bounded(&d.plan, fs, d.inode.contents, to_off, to_off + len);
        if (!err) err = fs__data_plan_copy(&d, fs, from->map, source.contents, off, to_off, len);
        if (!err) err = check_entering(fs, &source, &d);
        if (!err) err = fs__quota_plan(fs, ctx, &d);
        if (!err) {
            fs__data_apply(&d, fs, ctx, max_u64(d.inode.a.size, to_off + len), to_off, to_off + len);
            fs__data_store(&d, fs);
        }
        fs__plan_free(&d.plan);
        if (err) return err;
    }
    fs__attr_out(&d.inode, out);
    return (int64_t)len;
}

int64_t fs_copy_range(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, uint64_t off, uint64_t to_ino,
                      uint64_t to_off, uint64_t len, struct fs_attr *out)
{
    struct fs_snapshot snapshot;
    struct fs_view view;
    if (!fs_snapshot_tagged(fs, ino, &snapshot)) return copy_range(fs, ctx, fs, ino, off, to_ino, to_off, len, out);
    fs_view_open(&view, fs, &snapshot, fs->level >= LEVEL_0_4 ? fs->local.gaps : NULL);
    fs_view_unbound(&view);
    const struct fs past = {.map = view.map, .view = true};
    int64_t copied = copy_range(fs, ctx, &past, fs_untagged(ino), off, to_ino, to_off, len, out);
    fs_view_close(&view);
    return copied;
}
