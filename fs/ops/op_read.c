/* op_read.c - where a file's bytes are: reading, and SEEK_DATA/SEEK_HOLE. Damage in the middle of a read is answered
 * with -EUCLEAN after the pieces before it; the caller then has no use for them. */
#include "fs/data/extent.h"
#include "fs/data/padding.h"

struct reading {
    uint64_t pos, end;
    void (*emit)(void *ctx, const struct fs_piece *piece);
    void *ctx;
};

static void emit_hole(struct reading *r, uint64_t to)
{
    if (to <= r->pos) return;
    struct fs_piece p = {.kind = FS_PIECE_HOLE, .file_off = r->pos, .len = (uint32_t)(to - r->pos)};
    r->emit(r->ctx, &p);
    r->pos = to;
}

static void emit_extent(struct reading *r, const struct extent *e)
{
    struct extent part = fs__extent_part(e, r->pos, r->end);
    struct fs_piece p = fs__extent_piece(&part);
    if (part.inlined) {
        p.kind = FS_PIECE_INLINE;
        p.loc = (struct fs_loc){0};
        p.bytes = slice_of(part.bytes, part.len);
    }
    r->emit(r->ctx, &p);
    r->pos = part.off + part.len;
}

int64_t fs_read(const struct fs *fs, uint64_t ino, uint64_t off, uint32_t len,
                void (*emit)(void *ctx, const struct fs_piece *piece), void *ctx)
{
    struct inode n;
    int err = fs__regular_get(fs->map, ino, &n);
    if (err) return err;
    if (off >= n.a.size || len == 0) return 0;
    struct reading r = {.pos = off, .end = off + min_u64(len, n.a.size - off), .emit = emit, .ctx = ctx};
    struct extent_iter i;
    struct extent e;
    int got = fs__extent_first(&i, fs->map, n.contents, off, &e);
    for (; got > 0 && e.off < r.end; got = fs__extent_next(&i, &e)) {
        if (e.reserved) continue;
        emit_hole(&r, e.off);
        emit_extent(&r, &e);
        if (r.pos == r.end) break;
    }
    if (got < 0) return got;
    emit_hole(&r, r.end);
    return (int64_t)(r.end - off);
}

int64_t fs_seek(const struct fs *fs, uint64_t ino, uint64_t off, bool hole, bool *more)
{
    if (more) *more = false;
    struct inode n;
    int err = fs__regular_get(fs->map, ino, &n);
    if (err) return err;
    if (off >= n.a.size) return -ENXIO;
    struct extent_iter i;
    struct extent e;
    int got = fs__extent_first(&i, fs->map, n.contents, off, &e);
    while (!hole && got > 0 && e.reserved) got = fs__extent_next(&i, &e);
    if (got < 0) return got;
    if (!hole) return got == 0 || max_u64(off, e.off) >= n.a.size ? -ENXIO : (int64_t)max_u64(off, e.off);
    for (unsigned seen = 0; got > 0 && e.off <= off && !e.reserved; got = fs__extent_next(&i, &e)) {
        if (more && seen++ == fs_seek_max(fs)) {
            *more = true;
            break;
        }
        off = fs__extent_end(&e);
    }
    return got < 0 ? got : (int64_t)min_u64(off, n.a.size);
}

int64_t fs_data_end(const struct fs *fs, uint64_t ino, uint64_t off, uint32_t *budget)
{
    struct inode n;
    struct extent_iter i;
    struct extent e;
    int err = fs__regular_get(fs->map, ino, &n);
    if (err) return err;
    int got = fs__extent_first(&i, fs->map, n.contents, off, &e);
    for (; got > 0 && e.off <= off && !e.reserved && *budget; got = fs__extent_next(&i, &e), --*budget)
        off = fs__extent_end(&e);
    return got < 0 ? got : (int64_t)min_u64(off, n.a.size);
}

static uint64_t block_start(uint64_t off) { return off - off % FS_HOLE_BLOCK; }

int64_t fs_seek_blocks(const struct fs *fs, uint64_t ino, uint64_t off, bool hole, bool *more)
{
    *more = false;
    struct inode n;
    int err = fs__regular_get(fs->map, ino, &n);
    if (err) return err;
    if (off >= n.a.size) return -ENXIO;
    if (!hole) {
        int64_t data = fs_seek(fs, ino, block_start(off), false, NULL);
        return data < 0 ? data : (int64_t)max_u64(off, block_start((uint64_t)data));
    }
    struct extent_iter i;
    struct extent e;
    int got = fs__extent_first(&i, fs->map, n.contents, block_start(off), &e);
    for (unsigned seen = 0; got > 0 && block_start(e.off) <= off && off < n.a.size; got = fs__extent_next(&i, &e)) {
        if (e.reserved) continue;
        *more = seen++ == fs_seek_max(fs);
        if (*more) break;
        off = block_start(fs__extent_end(&e) + FS_HOLE_BLOCK - 1);
    }
    return got < 0 ? got : (int64_t)min_u64(off, n.a.size);
}
