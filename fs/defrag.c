/* defrag.c - see defrag.h. */
#include "fs/data.h"
#include "fs/history.h"
#include "fs/payload.h"

enum {
    LARGE_EXTENT = 128 * KIB, /* never copied, so that a few appends do not cause a large rewrite */
    PAGE = 4 * KIB,
    NEIGHBOUR_GAP = 512, /* exceeds the record headers between the data of two writes */
};

uint64_t fs_next_inode(const struct fs *fs, uint64_t from)
{
    struct omap_iter it;
    struct key k;
    if (!omap_seek(&it, fs->map, fs__key_id(&k, ROW_INODE, from))) return 0;
    return fs__key_of_kind(omap_iter_key(&it), ROW_INODE) ? fs__key_get_id(omap_iter_key(&it)) : 0;
}

uint64_t fs_extents_bound(const struct fs *fs, uint64_t ino)
{
    struct inode inode;
    return fs__inode_get(fs->map, ino, &inode) ? 0 : fs__rounded_blocks(&inode);
}

static bool first_extent(const struct fs *fs, uint64_t ino, uint64_t off, struct extent_iter *it, struct extent *e)
{
    struct inode inode;
    return fs__regular_get(fs->map, ino, &inode) == 0 && fs__extent_first(it, fs->map, inode.contents, off, e) > 0;
}

static bool is_small(const struct extent *e) { return !e->reserved && e->len < LARGE_EXTENT; }

static bool is_neighbour(const struct extent *last, const struct extent *e)
{
    uint64_t end = (uint64_t)last->loc.off + last->len;
    return e->len >= PAGE && e->loc.index == last->loc.index && e->loc.off >= end && e->loc.off - end <= NEIGHBOUR_GAP;
}

static bool is_in_snapshot(const struct fs *fs, uint64_t contents, const struct extent *e)
{
    struct key k;
    if (!fs->newest.id) return false;
    if (fs__history_showing(fs, fs__key_pair(&k, ROW_EXTENT, contents, e->off))) return true;
    return fs__extent_in_log(e) && fs__payload_references(fs->map, e->loc, e->len) >= REFERENCE_SAVED;
}

static bool continues(const struct fs_run *run, const struct extent *e)
{
    return is_small(e) && e->off == run->off + run->len && run->len + e->len <= FS_RUN_BYTES_MAX &&
           run->extents < PIECES_STEP;
}

bool fs_next_run(const struct fs *fs, uint64_t ino, uint64_t off, struct fs_run *run)
{
    struct extent_iter it;
    struct extent last;
    if (!first_extent(fs, ino, off, &it, &last)) return false;
    *run = (struct fs_run){.off = last.off, .len = last.len, .extents = 1, .fragments = 1, .newest = last.loc.index};
    run->in_snapshot = is_in_snapshot(fs, it.contents, &last);
    for (struct extent e; is_small(&last) && fs__extent_next(&it, &e) > 0 && continues(run, &e); last = e) {
        if (is_in_snapshot(fs, it.contents, &e) != run->in_snapshot) break;
        run->len += e.len;
        run->extents++;
        run->fragments += !is_neighbour(&last, &e);
        run->newest = max_u64(run->newest, e.loc.index);
    }
    return true;
}

bool fs_run_is_shared(const struct fs *fs, uint64_t ino, const struct fs_run *run)
{
    struct extent_iter it;
    struct extent e;
    bool found = first_extent(fs, ino, run->off, &it, &e);
    for (; found && e.off<run->off + run->len; found = fs__extent_next(&it, &e)> 0)
        if (fs__extent_in_log(&e) && fs__payload_references(fs->map, e.loc, e.len) > 1) return true;
    return false;
}

struct fingerprint {
    uint64_t hash;
    bool has_hole;
};

static void hash_piece(void *ctx, const struct fs_piece *piece)
{
    struct fingerprint *print = ctx;
    uint8_t address[sizeof(uint64_t) + 2 * sizeof(uint32_t)];
    store_u64(address, piece->loc.index);
    store_u32(address + sizeof(uint64_t), piece->loc.off);
    store_u32(address + sizeof(uint64_t) + sizeof(uint32_t), piece->len);
    print->hash = hash64(print->hash, address, sizeof address);
    if (piece->kind == FS_PIECE_INLINE) print->hash = hash64(print->hash, piece->bytes.p, piece->bytes.n);
    if (piece->kind == FS_PIECE_HOLE) print->has_hole = true;
}

uint64_t fs_fingerprint(const struct fs *fs, uint64_t ino, uint64_t off, uint32_t len)
{
    struct fingerprint print = {0};
    if (len == 0 || fs_read(fs, ino, off, len, hash_piece, &print) != len || print.has_hole) return 0;
    return max_u64(print.hash, 1);
}

int fs_rewrite(struct fs *fs, uint64_t ino, uint64_t off, uint32_t len, uint64_t fingerprint, struct fs_loc loc)
{
    struct data d;
    if (!fs->extended) return -EOPNOTSUPP;
    if (!fingerprint || fingerprint != fs_fingerprint(fs, ino, off, len)) return -ESTALE;
    int err = fs__data_init(&d, fs, ino);
    if (!err) err = fs__plan_init_bounded(&d.plan, fs, d.inode.contents, off, off + len);
    for (size_t i = 0; !err && fs->level >= LEVEL_0_4 && i < d.plan.old.n; i++)
        if (is_in_snapshot(fs, d.inode.contents, &d.plan.old.v[i])) err = -ESTALE;
    if (!err) err = fs__plan_add(&d.plan, fs->map, &(struct extent){.off = off, .len = len, .loc = loc}, false);
    if (!err) err = fs__data_store_extents(&d, fs);
    fs__plan_free(&d.plan);
    return err;
}
