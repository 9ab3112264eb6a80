/* entry.c - see entry.h. fs_entry_nest() is in path.c. */
#include "fs/keys/entry.h"

#include "base/format.h"
#include "fs/dirent.h"
#include "fs/keys/stamp.h"
#include "fs/keys/traverse.h"
#include "fs/xattr.h"

enum { LABEL_BYTES = 17 };

/* ---- labels ---- */

static struct fs_entry_label label_of(const struct fs *fs, const struct inode *n)
{
    struct slice row;
    if (!fs__xattr_get(fs->map, n, slice_str(FS_ENTRY_XATTR), &row) || row.n != LABEL_BYTES)
        return (struct fs_entry_label){0};
    return (struct fs_entry_label){load_u64(row.p), load_u64(row.p + 8), row.p[16] != 0};
}

int fs_entry_set_label(struct fs *fs, const struct fs_ctx *ctx, uint64_t ino, struct fs_entry_label label)
{
    uint8_t row[LABEL_BYTES];
    if (fs_entry_label_eq(label, (struct fs_entry_label){0}))
        return fs_removexattr(fs, ctx, ino, slice_str(FS_ENTRY_XATTR));
    store_u64(row, label.flags);
    store_u64(row + 8, label.lock_index);
    row[16] = label.ephemeral;
    return fs_setxattr(fs, ctx, ino, slice_str(FS_ENTRY_XATTR), slice_of(row, sizeof row), 0);
}

void fs_entry_touch(struct fs *fs, uint64_t ino)
{
    struct inode n;
    if (fs__inode_get(fs->map, ino, &n) || n.changed == fs->stamp) return;
    fs__stamp(fs, &n);
    fs__inode_put(fs->map, &n);
}

/* ---- one key ---- */

static struct fs_entry entry_of(const struct fs *fs, const struct inode *n, uint64_t root_named, uint64_t named)
{
    uint64_t created = max_u64(root_named, named);
    return (struct fs_entry){.exists = true,
                             .attr = n->a,
                             .label = label_of(fs, n),
                             .named = named,
                             .created = created,
                             .changed = n->changed,
                             .modified = max_u64(created, n->changed)};
}

/* The deepest directory on a path. */
struct descent {
    uint64_t dir;
    uint64_t root_named, named; /* the highest stamps down to the volume's root, and below it */
    size_t length;              /* of its path, with the slash */
    struct dirent next;         /* what the following name leads to; ino is 0 if that is absent */
};

static int descend(const struct fs *fs, struct slice root, struct slice path, struct descent *d)
{
    for (;;) {
        struct slice rest = slice_after(path, d->length), name = fs__take_name(&rest);
        int err = fs__name_check(name) ? -ENOENT : fs__dirent_get(fs->map, d->dir, name, &d->next);
        if (err) d->next = (struct dirent){0};
        if (err) return err == -ENOENT ? 0 : err;
        if (!S_ISDIR(d->next.type) || d->length + name.n == path.n) return 0;
        d->dir = d->next.ino;
        uint64_t *highest = d->length < root.n ? &d->root_named : &d->named;
        *highest = max_u64(*highest, d->next.named);
        d->length += name.n + 1;
    }
}

static int index_of_directory(const struct fs *fs, const struct descent *d, uint64_t *index)
{
    struct inode dir;
    if (fs__dir_get(fs->map, d->dir, &dir)) return -EUCLEAN;
    *index = max_u64(max_u64(d->root_named, d->named), dir.changed);
    return 0;
}

static void join(struct buf *path, struct slice root, struct slice key)
{
    buf_clear(path);
    put_bytes(path, root);
    put_u8(path, '/');
    put_bytes(path, key);
}

void fs_entry_path(const struct fs *fs, struct slice root, struct slice prefix, struct buf *path)
{
    if (fs->level < LEVEL_0_9) return join(path, root, prefix);
    join(path, root, (struct slice){0});
    fs_entry_key_spread(prefix, path);
}

int fs_entry_find(const struct fs *fs, struct slice root, struct slice key, struct buf *path, struct fs_entry *out)
{
    struct descent d = {.dir = FS_ROOT_INO, .named = STAMP_NONE};
    struct inode file;
    check(key.n > 0);
    bool is_folder = key.p[key.n - 1] == '/';
    *out = (struct fs_entry){0};
    fs_entry_path(fs, root, key, path);
    if (is_folder) put_bytes(path, slice_str(FS_ENTRY_FOLDER));
    int err = descend(fs, root, buf_slice(path), &d);
    if (!err && S_ISDIR(d.next.type) && !is_folder) {
        put_bytes(path, slice_str("/" FS_ENTRY_VALUE));
        err = descend(fs, root, buf_slice(path), &d);
    }
    if (err) return err;
    const uint8_t *slash = memchr(path->p + d.length, '/', path->n - d.length);
    if (slash && S_ISREG(d.next.type)) out->obstacle = (size_t)(slash - path->p);
    if (slash || !S_ISREG(d.next.type)) return index_of_directory(fs, &d, &out->modified);
    err = fs__dirent_inode(fs->map, d.dir, &d.next, &file);
    if (!err) *out = entry_of(fs, &file, d.root_named, max_u64(d.named, d.next.named));
    return err;
}

/* ---- listings ---- */

struct listing {
    const struct fs *fs;
    struct slice root;
    struct slice prefix, from; /* They start with the root, like the key of a stop. */
    size_t key_at;
    fs_entry_fn *visit;
    void *ctx;
    struct buf path;
    uint64_t root_named, index;
    int err;
};

/* `tail` follows the key in the path of the file. */
static bool offer(struct listing *l, struct slice key, const char *tail, const struct inode *n, uint64_t named)
{
    const struct fs_entry entry = entry_of(l->fs, n, l->root_named, named);
    l->index = max_u64(l->index, entry.modified);
    fs_entry_path(l->fs, l->root, key, &l->path);
    put_bytes(&l->path, slice_str(tail));
    return l->visit(l->ctx, key, buf_slice(&l->path), &entry);
}

static bool pass(struct listing *l, const struct stop *stop)
{
    if (slice_eq(stop->key, l->from)) return true;
    return l->visit(l->ctx, slice_after(stop->key, l->key_at), (struct slice){0}, NULL);
}

/* The key of a directory, with or without its slash, is a file inside it. */
static bool offer_inner_file(struct listing *l, const struct stop *stop, struct slice key)
{
    const char *tail = stop->kind == STOP_NAME ? "/" FS_ENTRY_VALUE : FS_ENTRY_FOLDER;
    struct dirent inner;
    struct inode file;
    int err = fs__dirent_get(l->fs->map, stop->ino, slice_str(tail + (stop->kind == STOP_NAME)), &inner);
    if (err == -ENOENT || (!err && !S_ISREG(inner.type))) return pass(l, stop);
    l->err = err ? err : fs__dirent_inode(l->fs->map, stop->ino, &inner, &file);
    return !l->err && offer(l, key, tail, &file, max_u64(stop->named, inner.named));
}

static bool on_stop(void *ctx, const struct stop *stop)
{
    struct listing *l = ctx;
    if (stop->key.n < l->prefix.n || memcmp(stop->key.p, l->prefix.p, l->prefix.n) != 0) return true;
    if (stop->kind == STOP_DIRECTORY) l->index = max_u64(l->index, max_u64(stop->named, stop->inode->changed));
    if (slice_cmp(stop->key, l->from) < 0) return true;
    if (stop->kind == STOP_PAUSE) return l->fs->level < LEVEL_0_9 || pass(l, stop);
    struct slice key = slice_after(stop->key, l->key_at);
    if (fs_entry_key_fault(key)) return pass(l, stop);
    return stop->kind == STOP_FILE ? offer(l, key, "", stop->inode, stop->named) : offer_inner_file(l, stop, key);
}

int fs_entry_list(const struct fs *fs, struct slice root, struct slice prefix, struct slice from, fs_entry_fn *visit,
                  void *ctx, uint64_t *index)
{
    struct buf prefix_path = {0}, from_path = {0};
    struct descent d = {.dir = FS_ROOT_INO, .named = STAMP_NONE};
    struct listing l = {.fs = fs, .root = root, .key_at = root.n + 1, .visit = visit, .ctx = ctx};
    join(&prefix_path, root, prefix);
    join(&from_path, root, slice_cmp(from, prefix) > 0 ? from : prefix);
    l.prefix = buf_slice(&prefix_path);
    l.from = buf_slice(&from_path);
    fs_entry_path(fs, root, prefix, &l.path);
    int err = descend(fs, root, buf_slice(&l.path), &d);
    l.root_named = d.root_named;
    if (!err) err = index_of_directory(fs, &d, &l.index);
    if (!err) err = fs__traverse(fs, l.prefix, l.from, fs->level >= LEVEL_0_9 ? l.key_at : 0, on_stop, &l);
    *index = l.index;
    buf_free(&prefix_path);
    buf_free(&from_path);
    buf_free(&l.path);
    return err ? err : l.err;
}
