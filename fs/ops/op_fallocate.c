/* op_fallocate.c - reserving space, punching holes and zeroing ranges.
 *
 * Reserved space is a kind of extent. It reads as zeros, counts in the file's blocks and may lie beyond the end of the
 * file; a write replaces it like any other extent. The leader keeps the total free on the disks
 * (kv/server/space/space.c). */
#include <fcntl.h>

#include "fs/data/data.h"
#include "fs/protect.h"
#include "fs/accounts/quota.h"

#define RESERVED_EXTENT_MAX ((uint64_t)1 << 31)
#define RESERVE_CALL_MAX    (PIECES_MAX * RESERVED_EXTENT_MAX)

enum { KEEP_SIZE = FALLOC_FL_KEEP_SIZE, PUNCH = FALLOC_FL_PUNCH_HOLE, ZERO = FALLOC_FL_ZERO_RANGE };

static int reserve(struct data *d, const struct fs *fs, uint64_t lo, uint64_t hi)
{
    int err = 0;
    for (; !err && lo < hi; lo += RESERVED_EXTENT_MAX) {
        struct extent e = {.off = lo, .len = (uint32_t)min_u64(hi - lo, RESERVED_EXTENT_MAX), .reserved = true};
        err = fs__plan_add(&d->plan, fs->map, &e, false);
    }
    return err;
}

static int reserve_holes(struct data *d, const struct fs *fs, uint64_t lo, uint64_t hi)
{
    struct extent_iter it;
    struct extent e;
    int got = fs__extent_first(&it, fs->map, d->inode.contents, lo, &e);
    for (; got > 0 && e.off < hi; got = fs__extent_next(&it, &e)) {
        int err = reserve(d, fs, lo, e.off);
        if (err) return err;
        lo = fs__extent_end(&e);
    }
    return got < 0 ? got : reserve(d, fs, lo, hi);
}

static int make_plan(struct data *d, const struct fs *fs, uint32_t mode, uint64_t lo, uint64_t hi)
{
    bool reserves = fs->extended && !(mode & PUNCH);
    if (reserves && (hi - lo > RESERVE_CALL_MAX || d->counters.reserved > FS_SIZE_MAX)) return -ENOSPC;
    d->plan = fs__plan_blank(d->inode.contents, lo, hi);
    int err = mode & (PUNCH | ZERO) ? fs__data_plan_clear(d, fs, lo, hi) : 0;
    if (!err && reserves) err = mode & ZERO ? reserve(d, fs, lo, hi) : reserve_holes(d, fs, lo, hi);
    return err ? err : fs__plan_check(&d->plan, &d->inode, &d->counters);
}

static void apply(struct data *d, struct fs *fs, const struct fs_ctx *ctx, uint32_t mode, uint64_t off, uint64_t end)
{
    uint64_t size = mode & KEEP_SIZE ? d->inode.a.size : max_u64(d->inode.a.size, end);
    uint64_t version = d->inode.a.version;
    bool same_contents = !(mode & (PUNCH | ZERO)) && size == d->inode.a.size;
    if (same_contents && !fs->extended) return;
    fs__data_apply(d, fs, ctx, size, mode & (PUNCH | ZERO) ? off : end, end);
    if (same_contents) d->inode.a.version = version;
    fs__data_store(d, fs);
}

int fs_fallocate(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, uint32_t mode, uint64_t off, uint64_t len,
                 struct fs_attr *out)
{
    struct data d;
    if (len == 0) return -EINVAL;
    if (mode != (PUNCH | KEEP_SIZE) && (mode & ~(uint32_t)(ZERO | KEEP_SIZE))) return -EOPNOTSUPP;
    int err = fs__data_init(&d, fs, ino);
    if (!err) err = mode & (PUNCH | ZERO) ? fs__may_modify(&d.inode) : fs__may_append(&d.inode);
    if (!err) err = fs__range_check(off, len);
    if (!err) err = make_plan(&d, fs, mode, off, off + len);
    if (!err && !(mode & PUNCH)) err = fs__quota_plan(fs, ctx, &d);
    if (!err) {
        apply(&d, fs, ctx, mode, off, off + len);
        fs__attr_out(&d.inode, out);
    }
    fs__plan_free(&d.plan);
    return err;
}

int64_t fs_unallocated(const struct fs *fs, uint64_t ino, uint64_t off, uint64_t len)
{
    struct inode n;
    struct extent_iter it;
    struct extent e;
    int err = fs__regular_get(fs->map, ino, &n);
    if (!err) err = fs__range_check(off, len);
    if (err || len == 0) return err;
    uint64_t holes = len;
    int got = fs__extent_first(&it, fs->map, n.contents, off, &e);
    for (; got > 0 && e.off < off + len; got = fs__extent_next(&it, &e))
        holes -= fs__extent_part(&e, off, off + len).len;
    return got < 0 ? got : (int64_t)holes;
}

uint64_t fs_reserved(const struct fs *fs)
{
    struct counters c;
    return fs__counters_get(fs->map, &c) == 0 ? c.reserved : 0;
}
