/* partial.c - copies rows between a filesystem and a partial copy of it. See partial.h.
 *
 *   inode     text inode row, text symlink target, then (text name, u32 length, value) per extended attribute
 *   entries   (text name, text entry row) per entry; an empty row means that the name is absent
 *
 * A text is a u16 length followed by the bytes. The rows have no stamps. */
#include "fs/dirent.h"
#include "fs/varint.h"

/* A copy does not know the real totals. Its counters start so high that no removal can make them negative. */
#define UNKNOWN_TOTAL ((uint64_t)1 << 60)

static struct slice row_or_empty(const struct fs *fs, struct slice key)
{
    struct slice row;
    return omap_get(fs->map, key, &row) ? row : (struct slice){0};
}

static struct slice name_at(const struct omap_iter *it) { return fs__key_tail(omap_iter_key(it)); }

void fs_export_inode(const struct fs *fs, uint64_t ino, struct buf *out)
{
    struct key k;
    struct omap_iter it;
    struct inode n;
    uint8_t field[VARINT_MAX];
    struct slice row = row_or_empty(fs, fs__key_id(&k, ROW_INODE, ino));
    if (fs__inode_decode(row, ino, &n) == 0 && n.changed) row.n -= (size_t)(varint_put(field, n.changed) - field);
    put_slice16(out, row);
    put_slice16(out, row_or_empty(fs, fs__key_id(&k, ROW_TARGET, ino)));
    for (bool ok = fs__seek_rows(&it, fs->map, ROW_XATTR, ino); ok; ok = fs__next_row(&it, ROW_XATTR, ino)) {
        put_slice16(out, name_at(&it));
        put_slice32(out, omap_iter_value(&it));
    }
}

static bool seek_entry(struct omap_iter *it, const struct fs *fs, uint64_t dir, struct slice first)
{
    struct key k;
    return omap_seek(it, fs->map, fs__key_name(&k, ROW_ENTRY, dir, first)) &&
           fs__key_of(omap_iter_key(it), ROW_ENTRY, dir);
}

bool fs_export_entries(const struct fs *fs, uint64_t dir, struct slice first, uint64_t count, struct buf *out)
{
    struct omap_iter it;
    for (bool ok = seek_entry(&it, fs, dir, first); ok; ok = fs__next_row(&it, ROW_ENTRY, dir)) {
        if (count-- == 0) return false;
        put_slice16(out, name_at(&it));
        put_slice16(out, fs__dirent_unstamped(omap_iter_value(&it)));
    }
    return true;
}

struct slice fs_last_exported(struct slice exported)
{
    struct reader in = reader_of(exported);
    struct slice name = {0};
    while (reader_left(&in) && !in.bad) {
        name = get_slice16(&in);
        get_slice16(&in);
    }
    return in.bad ? (struct slice){0} : name;
}

void fs_export_entry(const struct fs *fs, uint64_t dir, struct slice name, struct buf *out)
{
    struct key k;
    if (fs__name_check(name)) return;
    put_slice16(out, name);
    put_slice16(out, fs__dirent_unstamped(row_or_empty(fs, fs__key_name(&k, ROW_ENTRY, dir, name))));
}

bool fs_inos_exhausted(const struct fs *fs)
{
    struct counters counters;
    return fs__counters_get(fs->map, &counters) == 0 && counters.next_ino > FS_INO_END - UINT32_MAX;
}

uint64_t fs_reserve_inos(struct fs *fs, uint64_t count)
{
    struct counters counters;
    if (fs__counters_get(fs->map, &counters) || fs_inos_exhausted(fs)) return 0;
    counters.next_ino += count;
    fs__counters_put(fs->map, &counters);
    return counters.next_ino - count;
}

void fs_partial_init(struct fs *fs, uint64_t session)
{
    const struct counters unknown = {
        .next_ino = UNKNOWN_TOTAL, .files = UNKNOWN_TOTAL, .dirs = UNKNOWN_TOTAL, .blocks = UNKNOWN_TOTAL};
    fs->extended = fs->partial = true;
    fs__counters_put(fs->map, &unknown);
    fs_session_add(fs, session);
}

static void forget_attributes(struct fs *fs, uint64_t ino)
{
    struct key k;
    struct omap_iter it;
    while (fs__seek_rows(&it, fs->map, ROW_XATTR, ino)) omap_del(fs->map, omap_iter_key(&it));
    omap_del(fs->map, fs__key_id(&k, ROW_TARGET, ino));
    omap_del(fs->map, fs__key_id(&k, ROW_INODE, ino));
}

bool fs_import_inode(struct fs *fs, uint64_t ino, struct slice exported)
{
    struct key k;
    struct inode inode;
    struct reader in = reader_of(exported);
    forget_attributes(fs, ino);
    omap_put(fs->map, fs__key_id(&k, ROW_INODE, ino), get_slice16(&in));
    struct slice target = get_slice16(&in);
    if (target.n) omap_put(fs->map, fs__key_id(&k, ROW_TARGET, ino), target);
    while (reader_left(&in)) {
        struct slice name = get_slice16(&in);
        struct slice value = get_slice32(&in);
        if (in.bad || name.n > FS_XATTR_NAME_MAX || value.n > FS_XATTR_VALUE_MAX) return false;
        omap_put(fs->map, fs__key_name(&k, ROW_XATTR, ino, name), value);
    }
    return !in.bad && fs__inode_get(fs->map, ino, &inode) == 0;
}

bool fs_import_entries(struct fs *fs, uint64_t dir, struct slice exported)
{
    struct key k;
    struct reader in = reader_of(exported);
    while (reader_left(&in)) {
        struct slice name = get_slice16(&in);
        struct slice row = get_slice16(&in);
        if (in.bad || fs__name_check(name)) return false;
        struct slice key = fs__key_name(&k, ROW_ENTRY, dir, name);
        if (row_or_empty(fs, key).n) fs__dirent_del(fs->map, dir, name);
        if (row.n) omap_put(fs->map, key, row);
    }
    return true;
}

void fs_forget_entries(struct fs *fs, uint64_t dir, struct slice first, struct slice last)
{
    struct key k;
    struct omap_iter it;
    while (seek_entry(&it, fs, dir, first) && (last.n == 0 || slice_cmp(name_at(&it), last) <= 0)) {
        /* The name is copied because deleting a row can move the others. */
        struct slice name = fs__key_tail(fs__key_name(&k, ROW_ENTRY, dir, name_at(&it)));
        fs__dirent_del(fs->map, dir, name);
    }
}

void fs_forget(struct fs *fs, uint64_t ino)
{
    struct key k;
    struct omap_iter it;
    uint64_t session;
    forget_attributes(fs, ino);
    while (fs__seek_rows(&it, fs->map, ROW_OWED, ino) && fs__key_second(omap_iter_key(&it), &session)) {
        omap_del(fs->map, omap_iter_key(&it));
        omap_del(fs->map, fs__key_pair(&k, ROW_OWING, session, ino));
    }
}

uint64_t fs_child(const struct fs *fs, uint64_t dir, struct slice name, uint32_t *type)
{
    struct dirent entry = {.ino = dir, .type = S_IFDIR};
    struct inode inode;
    if (fs__is_dotdot(name)) {
        entry.ino = fs__dir_get(fs->map, dir, &inode) ? 0 : inode.parent;
    } else if (!fs__is_dot(name) && (fs__name_check(name) || fs__dirent_get(fs->map, dir, name, &entry))) {
        entry.ino = 0;
    }
    if (type) *type = entry.ino ? entry.type : 0;
    return entry.ino;
}

int fs_entries(const struct fs *fs, uint64_t dir, struct slice after,
               bool (*emit)(void *ctx, struct slice name, const struct fs_attr *attr), void *ctx)
{
    struct inode inode;
    struct omap_iter it;
    struct key k;
    if (after.n > FS_NAME_MAX) return -ENAMETOOLONG;
    int err = fs__dir_get(fs->map, dir, &inode);
    if (err) return err;
    omap_seek(&it, fs->map, fs__key_name(&k, ROW_ENTRY, dir, after));
    for (; it.valid && fs__key_of(omap_iter_key(&it), ROW_ENTRY, dir); omap_next(&it)) {
        struct dirent entry;
        if (slice_eq(name_at(&it), after)) continue;
        if (fs__dirent_decode(omap_iter_value(&it), &entry)) return -EUCLEAN;
        if (!emit(ctx, name_at(&it), &(struct fs_attr){.ino = entry.ino, .mode = entry.type})) return 0;
    }
    return 1;
}

uint64_t fs_xattr_bytes(const struct fs *fs, uint64_t ino)
{
    struct omap_iter it;
    uint64_t bytes = 0;
    for (bool ok = fs__seek_rows(&it, fs->map, ROW_XATTR, ino); ok; ok = fs__next_row(&it, ROW_XATTR, ino))
        bytes += name_at(&it).n + omap_iter_value(&it).n;
    return bytes;
}

uint64_t fs_prunable(const struct fs *fs, uint64_t dir, uint64_t deletions)
{
    struct inode inode;
    if (dir == FS_ROOT_INO || fs__dir_get(fs->map, dir, &inode)) return 0;
    return inode.implicit && inode.a.size <= deletions ? inode.parent : 0;
}
