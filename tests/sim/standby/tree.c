/* tree.c - see tree.h. */
#include "tests/sim/standby/tree.h"
#include "fs/snapshots/unsent.h"
#include "sim/codec.h"
#include "kv/proto/unscheduled.h"

#include <linux/falloc.h>
#include <stdio.h>
#include <sys/stat.h>

/* ---- changes ---- */

enum { SMALL_WRITE = 40, LARGE_WRITE = 3000, SPAN = 9000 };

/* `type` is 0 for any. The root stands in if there is none. */
static uint64_t draw_inode(const struct fs *fs, struct prng *rng, uint32_t type)
{
    uint64_t chosen = FS_ROOT_INO, seen = 0;
    struct fs_attr attr;
    for (uint64_t ino = fs_next_inode(fs, 0); ino; ino = fs_next_inode(fs, ino + 1))
        if (fs_getattr(fs, ino, &attr) == 0 && (!type || (attr.mode & S_IFMT) == type) && prng_below(rng, ++seen) == 0)
            chosen = ino;
    return chosen;
}

static struct slice draw_name(struct prng *rng)
{
    static const char *const names[] = {"a", "ab", "b", "latest", "\xff"};
    return slice_str(names[prng_below(rng, sizeof names / sizeof *names)]);
}

static struct slice draw_bytes(struct prng *rng)
{
    static uint8_t bytes[LARGE_WRITE];
    size_t count = prng_between(rng, 1, prng_chance(rng, 50) ? SMALL_WRITE : LARGE_WRITE);
    for (size_t i = 0; i < count; i++) bytes[i] = (uint8_t)prng_u64(rng);
    return slice_of(bytes, count);
}

/* Some offsets lie around the point at which records are cut. */
static uint64_t draw_offset(struct prng *rng)
{
    if (prng_chance(rng, 25)) return 0;
    return prng_below(rng, SPAN) + (prng_chance(rng, 15) ? (uint64_t)MIB - SPAN / 2 : 0);
}

#define ONE_OF(rng, ...)                                                                                               \
    ((const uint32_t[]){__VA_ARGS__}[prng_below(rng, sizeof((const uint32_t[]){__VA_ARGS__}) / sizeof(uint32_t))])

static struct kv_op draw_name_change(const struct fs *fs, struct prng *rng)
{
    struct kv_op op = {.code = ONE_OF(rng, KV_MKNOD, KV_MKNOD, KV_MKNOD, KV_LINK, KV_UNLINK, KV_UNLINK, KV_RMDIR,
                                      KV_RENAME, KV_RENAME)};
    op.ino = draw_inode(fs, rng, op.code == KV_LINK ? 0 : S_IFDIR);
    op.ino2 = draw_inode(fs, rng, S_IFDIR);
    op.name = draw_name(rng);
    if (op.code == KV_MKNOD)
        op.mode = ONE_OF(rng, S_IFREG, S_IFREG, S_IFREG, S_IFDIR, S_IFDIR, S_IFLNK, S_IFCHR) | S_IRWXU;
    if (op.code == KV_RENAME || S_ISLNK(op.mode)) op.name2 = draw_name(rng);
    if (op.code == KV_RENAME) op.flags = ONE_OF(rng, 0, 0, FS_RENAME_EXCHANGE);
    op.rdev = prng_below(rng, SPAN);
    return op;
}

static struct kv_op draw_data_change(const struct fs *fs, struct prng *rng)
{
    struct kv_op op = {
        .code = ONE_OF(rng, KV_WRITE, KV_WRITE, KV_WRITE, KV_WRITE, KV_SETATTR, KV_FALLOCATE, KV_COPY_RANGE)};
    op.ino = draw_inode(fs, rng, S_IFREG);
    op.off = draw_offset(rng);
    op.len = draw_offset(rng);
    if (op.code == KV_WRITE) op.data = draw_bytes(rng);
    if (op.code == KV_SETATTR) op.flags = FS_SET_SIZE;
    if (op.code == KV_FALLOCATE)
        op.flags =
            ONE_OF(rng, 0, FALLOC_FL_KEEP_SIZE, FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE, FALLOC_FL_ZERO_RANGE);
    if (op.code != KV_COPY_RANGE) return op;
    op.ino2 = draw_inode(fs, rng, S_IFREG);
    op.off2 = draw_offset(rng);
    if (fs->newest.id && prng_chance(rng, 50)) op.ino |= fs_snapshot_tag(fs->newest.id);
    return op;
}

static struct kv_op draw_attribute_change(const struct fs *fs, struct prng *rng)
{
    struct kv_op op = {.code = ONE_OF(rng, KV_SETATTR, KV_SETXATTR, KV_REMOVEXATTR, KV_SETFLAGS)};
    op.ino = draw_inode(fs, rng, 0);
    op.name = draw_name(rng);
    op.mode = op.code == KV_SETFLAGS ? FS_FLAGS_ALL : (uint32_t)prng_below(rng, ALLPERMS);
    op.uid = (uint32_t)prng_u64(rng);
    op.mtime = (int64_t)prng_u64(rng);
    if (op.code == KV_SETXATTR) op.data = draw_bytes(rng);
    if (op.code == KV_SETATTR) op.flags = FS_SET_MODE | FS_SET_UID | FS_SET_MTIME;
    if (op.code == KV_SETFLAGS && op.ino != FS_ROOT_INO)
        op.flags = ONE_OF(rng, 0, 0, FS_FLAG_NODUMP, FS_FLAG_IMMUTABLE);
    return op;
}

static struct kv_op draw_volume_change(const struct fs *fs, struct prng *rng)
{
    struct kv_op op = {.code = ONE_OF(rng, KV_VOLUME_CREATE_WITH, KV_VOLUME_DELETE, KV_VOLUME_DELETE)};
    op.ino = draw_inode(fs, rng, S_IFDIR);
    op.name = draw_name(rng);
    op.off = prng_below(rng, SPAN);
    op.flags = ONE_OF(rng, 0, KV_VOLUME_NO_SNAPSHOTS, KV_UNSCHEDULED);
    return op;
}

struct kv_op tree_draw_change(const struct fs *fs, struct prng *rng)
{
    if (prng_chance(rng, 45)) return draw_data_change(fs, rng);
    if (prng_chance(rng, 70)) return draw_name_change(fs, rng);
    return prng_chance(rng, 70) ? draw_attribute_change(fs, rng) : draw_volume_change(fs, rng);
}

struct kv_op tree_draw_mixed_write(const struct fs *fs, struct prng *rng)
{
    static uint8_t bytes[3 * FS_PACK_BLOCK];
    struct kv_op op = {.code = KV_WRITE, .ino = draw_inode(fs, rng, S_IFREG)};
    op.off = draw_offset(rng);
    op.data = slice_of(bytes, prng_between(rng, FS_PACK_BYTES_MIN, sizeof bytes));
    for (size_t i = 0; i < op.data.n; i++) bytes[i] = (uint8_t)prng_u64(rng);
    sim_mix_data(bytes, op.data.n);
    return op;
}

/* ---- digests ---- */

struct walk {
    struct fs tree;
    tree_read_fn *read;
    void *ctx;
    uint64_t tag, file, contents;
    struct slice unsent; /* the volumes whose files a standby does not get */
    struct buf text;
};

/* Zeros count like a hole, because defragmentation may fill a small one. The number of blocks shows larger ones. */
static void describe_piece(void *ctx, const struct fs_piece *piece)
{
    struct walk *w = ctx;
    struct buf bytes = {0};
    if (piece->kind == FS_PIECE_INLINE) put_bytes(&bytes, piece->bytes);
    if (piece->kind == FS_PIECE_LOG) w->read(w->ctx, w->file | w->tag, piece, &bytes);
    check(bytes.n == piece->len || piece->kind == FS_PIECE_HOLE);
    for (size_t i = 0; i < bytes.n; i++)
        if (bytes.p[i]) w->contents = hash_mix(w->contents ^ ((piece->file_off + i) << 8 | bytes.p[i]));
    buf_free(&bytes);
}

/* The root of a volume without snapshots counts entries that a snapshot lacks. */
static bool describe(void *ctx, struct slice name, const struct fs_attr *a)
{
    struct walk *w = ctx;
    struct slice value;
    uint64_t volume = fs_volume_of(&w->tree, a->ino);
    const uint64_t fields[] = {a->ino, a->mode, a->uid, a->gid, a->rdev, a->blocks, a->flags, a->has_xattr, volume};
    const uint64_t counts[] = {a->nlink, a->size};
    const int64_t times[] = {a->atime, a->mtime, a->ctime, a->btime};
    put_slice16(&w->text, name);
    buf_append(&w->text, fields, sizeof fields);
    buf_append(&w->text, times, sizeof times);
    if (volume != a->ino) buf_append(&w->text, counts, sizeof counts);
    for (struct slice key = {0}; fs_next_xattr(&w->tree, a->ino, key, &key, &value);) {
        put_slice16(&w->text, key);
        put_slice32(&w->text, value);
    }
    w->file = a->ino;
    if (fs_readlink(&w->tree, a->ino, &value) == 0) put_bytes(&w->text, value);
    if (S_ISREG(a->mode)) check(fs_read(&w->tree, a->ino, 0, UINT32_MAX, describe_piece, w) == (int64_t)a->size);
    put_u64(&w->text, w->contents);
    if (S_ISDIR(a->mode) && !fs__unsent_has(w->unsent, a->ino))
        check(fs_readdir(&w->tree, a->ino, (struct slice){0}, describe, w) == 1);
    put_u8(&w->text, '/');
    return true;
}

uint64_t tree_digest(const struct fs *fs, uint32_t snapshot, tree_read_fn *read, void *ctx)
{
    struct fs_snapshot found;
    struct fs_view view;
    struct fs_attr root;
    check(fs_snapshot_get(fs, snapshot, &found));
    fs_view_open(&view, fs, &found, NULL);
    struct walk w = {
        .tree = {.map = view.map, .extended = true}, .read = read, .ctx = ctx, .tag = fs_snapshot_tag(snapshot)};
    w.unsent = fs__unsent_list(fs->map, snapshot);
    check(fs_getattr(&w.tree, found.volume ? found.volume : FS_ROOT_INO, &root) == 0);
    describe(&w, slice_str(""), &root);
    uint64_t digest = hash64(0, w.text.p, w.text.n);
    buf_free(&w.text);
    fs_view_close(&view);
    return digest;
}

void tree_check(const struct fs *fs)
{
    struct buf why = {0};
    int err = fs_check(fs, &why);
    if (err) fprintf(stderr, "%.*s\n", (int)why.n, (char *)why.p);
    check(err == 0);
}
