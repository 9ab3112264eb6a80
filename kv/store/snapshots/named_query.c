/* named_query.c - lists named snapshots and answers queries about their contents. */
#include "kv/store/snapshots/named.h"

#include <sys/stat.h>

#include "base/affix.h"
#include "fs/accounts/account.h"
#include "fs/snapshots/of_volume.h"
#include "fs/snapshots/omitted.h"
#include "kv/path.h"
#include "kv/proto/volume_snapshots.h"
#include "kv/store/identities/alias.h"
#include "kv/store/query.h"
#include "kv/store/snapshots/old_access.h"
#include "kv/store/snapshots/volume_snapshots.h"
#include "kv/store/standbys/standby_exec.h"

#define LIST_MODE      (S_IFDIR | 0555)
#define NAME_STEPS_MAX 8192U /* A longer search for an omitted volume counts as a match. */

static bool scans_named(const struct kv_op *op)
{
    return (op->code == KV_SNAPSHOT_SCAN || op->code == KV_SNAPSHOT_READ) && op->off & KV_SNAPSHOT_NAMED;
}

bool kv__named_answers(const struct kv_op *op)
{
    if (kv__volume_snapshots_answers(op->code)) return true;
    return op->code == KV_SNAPSHOT_LIST || op->code == KV_WITHDRAWN || scans_named(op) || kv_reads_snapshot(op);
}

static int list_snapshots(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    struct kv_snapshot_summary summary = kv__named_summary(st);
    struct fs_snapshot snapshot = {.id = (uint32_t)min_u64(op->off, UINT32_MAX)};
    kv_snapshot_summary_encode(&summary, &res->data);
    for (unsigned n = 0; n < KV_SNAPSHOT_PAGE && fs_snapshot_next(&st->fs, snapshot.id, &snapshot);) {
        if (snapshot.kind == KV_SNAPSHOT_HIDDEN) continue;
        kv_snapshot_encode(&snapshot, &res->data);
        n++;
    }
    res->reply.data = buf_slice(&res->data);
    return 0;
}

/* ---- the directory of snapshots ---- */

/* Finds a directory as it was in a snapshot, or the one that it has replaced. */
static bool directory_in(const struct fs *fs, const struct fs_snapshot *snapshot, uint64_t dir, struct fs_attr *attr)
{
    struct fs_view view;
    if (snapshot->kind == KV_SNAPSHOT_HIDDEN) return false;
    if (snapshot->volume && snapshot->volume != dir && snapshot->volume != fs_volume_of(fs, dir)) return false;
    fs_view_open(&view, fs, snapshot, NULL);
    bool found = fs_follow_directory(fs, &(struct fs){.map = view.map}, dir, attr);
    fs_view_close(&view);
    if (found) attr->ino |= fs_snapshot_tag(snapshot->id);
    return found;
}

/* The link count of 1 tells find(1) that the number of subdirectories is unknown. */
static struct fs_attr list_attributes(const struct fs *fs, const struct fs_attr *dir)
{
    struct fs_snapshot_totals totals = kv__named_totals(fs);
    struct fs_snapshot newest;
    int64_t time = fs_snapshot_newest_in(fs, fs_volume_of(fs, dir->ino), &newest) ? newest.time : dir->btime;
    return (struct fs_attr){.ino = dir->ino | FS_TAG_LIST,
                            .mode = LIST_MODE,
                            .nlink = 1,
                            .has_xattr = true,
                            .size = totals.count,
                            .atime = time,
                            .mtime = time,
                            .ctime = time,
                            .btime = dir->btime,
                            .version = 2 * (uint64_t)totals.last_id - totals.count - totals.of_volumes + 1};
}

static int read_list(const struct fs *fs, uint64_t dir, const struct kv_op *op, struct kv__result *res)
{
    struct fs_snapshot snapshot = {.name = op->name};
    struct fs_attr attr;
    const uint64_t volume = op->ino & KV_LIST_OWN ? dir : fs_volume_of(fs, dir);
    bool more;
    if (op->name.n > FS_NAME_MAX) return -ENAMETOOLONG;
    while ((more = (op->ino & KV_LIST_OWN ? fs_volume_snapshot_next_named
                                          : fs_snapshot_next_named_in)(fs, volume, snapshot.name, &snapshot)) &&
           res->data.n <= min_u64(op->len, KV_PAGE_MAX / 2))
        if (directory_in(fs, &snapshot, dir, &attr)) kv__dirent_encode(snapshot.name, &attr, &res->data);
    res->reply.off = !more;
    res->reply.data = buf_slice(&res->data);
    return 0;
}

static int read_age(const struct fs *fs, uint64_t dir, struct slice name, struct kv__result *res)
{
    const struct slice prefix = slice_str(KV_SNAPSHOT_AGE_XATTR);
    struct reader in = reader_of(name);
    struct fs_snapshot snapshot;
    struct fs_attr attr;
    uint64_t tag = 0;
    if (!slice_eq(get_bytes(&in, prefix.n), prefix)) return -ENODATA;
    while (reader_left(&in)) {
        unsigned digit = (unsigned)get_u8(&in) - '0';
        tag = 10 * tag + digit;
        if (digit > 9 || tag >= FS_TAG_LIST >> FS_TAG_SHIFT) return -ENODATA;
    }
    if (!fs_snapshot_tagged(fs, tag << FS_TAG_SHIFT, &snapshot) || !directory_in(fs, &snapshot, dir, &attr))
        return -ENODATA;
    put_u64(&res->data, snapshot.id);
    put_u64(&res->data, (uint64_t)snapshot.time);
    res->reply.data = buf_slice(&res->data);
    return 0;
}

static int query_list(const struct fs *fs, const struct kv_op *op, struct kv__result *res)
{
    struct fs_attr *attr = &res->reply.attr, dir;
    struct fs_snapshot snapshot;
    if (op->code == KV_LOOKUP && kv__is_placeholder(op->ino)) {
        *attr = (struct fs_attr){.ino = op->ino, .mode = LIST_MODE, .nlink = 1};
        return 0;
    }
    const uint64_t ino = fs_untagged(op->ino & ~KV_LIST_OWN);
    const bool only_own = op->ino & KV_LIST_OWN,
               has_own = only_own && ino && fs_volume_snapshot_next(fs, ino, 0, &snapshot);
    const bool exists = fs_getattr(fs, ino, &dir) == 0 && S_ISDIR(dir.mode);
    /* A standby keeps the snapshots of a deleted volume. */
    if (!exists && !(has_own && directory_in(fs, &snapshot, ino, &dir))) return -ESTALE;
    if (only_own && !has_own) return -ENOENT;
    dir.ino = ino;
    switch (op->code) {
    case KV_GETATTR:
        *attr = list_attributes(fs, &dir);
        return 0;
    case KV_READDIR:
        return read_list(fs, dir.ino, op, res);
    case KV_GETXATTR:
        return read_age(fs, dir.ino, op->name, res);
    case KV_LISTXATTR:
        return 0;
    case KV_LOOKUP:
        *attr = slice_eq(op->name, slice_str("..")) ? dir : list_attributes(fs, &dir);
        if (slice_eq(op->name, slice_str("..")) || slice_eq(op->name, slice_str("."))) return 0;
        if (!fs_snapshot_named_in(fs, only_own ? ino : fs_volume_of(fs, ino), op->name, &snapshot)) return -ENOENT;
        if (only_own && !snapshot.volume) return -ENOENT;
        return directory_in(fs, &snapshot, dir.ino, attr) ? 0 : -ENOENT;
    default:
        return -EISDIR;
    }
}

/* ---- paths ---- */

bool kv__named_scanned(const struct fs *fs, const struct kv_op *op, struct fs_snapshot *out)
{
    return fs_snapshot_get(fs, op->off & ~(KV_SNAPSHOT_NAMED | KV_SCAN_FOLLOW), out);
}

int kv__named_locate(const struct fs *fs, const struct fs *past, const struct kv_op *scan, struct fs_attr *out)
{
    struct slice path = scan->name;
    int err = path.n ? fs_walk(past, path, out) : fs_getattr(past, FS_ROOT_INO, out);
    const uint64_t deleted = err == -ENOENT ? kv__enter_deleted_volume(fs, &path) : 0;
    if (deleted) return fs_walk_from(past, deleted, path, out);
    if (err == -ENOENT && scan->off & KV_SCAN_FOLLOW && fs_follow(fs, past, path, out) == 0) return 0;
    for (uint64_t dir = FS_ROOT_INO; err == -ENOENT && dir && path.n;) {
        dir = fs_child(fs, dir, kv_path_next(&path), NULL);
        if (!dir || fs_volume_of(fs, dir) != dir) continue;
        return fs_follow_directory(fs, past, dir, out) ? fs_walk_from(past, out->ino, path, out) : err;
    }
    return err;
}

static int walk_in_snapshot(const struct fs *fs, uint64_t dir, struct slice rest, struct fs_attr *out)
{
    struct fs_snapshot snapshot;
    struct fs_view view;
    const uint64_t volume = fs_volume_of(fs, dir);
    if (!fs_snapshot_named_in(fs, volume, kv_path_next(&rest), &snapshot) || snapshot.kind == KV_SNAPSHOT_HIDDEN)
        return -ENOENT;
    fs_view_open(&view, fs, &snapshot, NULL);
    const struct fs past = {.map = view.map};
    const bool has_directory = fs_follow_directory(fs, &past, dir, out);
    int err = has_directory ? fs_walk_from(&past, out->ino, rest, out) : -ENOENT;
    if (has_directory && err == -ENOENT && fs_snapshot_omits(fs->map, snapshot.id, out->ino)) err = -ENODATA;
    fs_view_close(&view);
    if (!err) out->ino |= fs_snapshot_tag(snapshot.id);
    return err;
}

int kv__named_walk(const struct kv__store *st, struct slice key, struct fs_attr *out)
{
    struct slice name;
    uint64_t dir = FS_ROOT_INO;
    for (uint64_t child; (child = fs_child(&st->fs, dir, name = kv_path_next(&key), NULL));) dir = child;
    if (st->level < LEVEL_0_3 || !slice_eq(name, slice_str(KV_SNAPSHOTS_NAME))) return -ENOENT;
    return key.n ? walk_in_snapshot(&st->fs, dir, key, out) : -EISDIR;
}

/* ---- the contents of a snapshot ---- */

static void tag_entries(struct kv__result *res, uint64_t tag)
{
    struct buf plain = res->data;
    struct reader in = reader_of(buf_slice(&plain));
    struct slice name;
    res->data = (struct buf){0};
    for (struct fs_attr attr; kv_dirent_next(&in, &name, &attr);) {
        attr.ino |= tag;
        kv__dirent_encode(name, &attr, &res->data);
    }
    res->reply.data = buf_slice(&res->data);
    buf_free(&plain);
}

static int query_inode(const struct kv__store *st, const struct fs *tree, const struct kv_op *op,
                       struct kv__result *res)
{
    struct kv_op plain = *op;
    plain.ino = fs_untagged(op->ino);
    kv__query(&(struct kv__store){.map = st->map, .fs = *tree, .local.as_of = st->local.as_of}, &plain, NULL, res);
    if (res->reply.attr.ino) res->reply.attr.ino |= fs_tag_of(op->ino);
    if (op->code == KV_READDIR && res->reply.status == 0) tag_entries(res, fs_tag_of(op->ino));
    if (op->code == KV_LOOKUP && plain.ino == FS_ROOT_INO && slice_eq(op->name, slice_str("..")))
        res->reply.attr = list_attributes(&st->fs, &res->reply.attr);
    return res->reply.status;
}

/* The current tree of a standby is inconsistent during a transfer, so its latest copy stands for the present. A
 * volume's snapshot is reached there through any copy, in which other directories may lead to the volume. Nothing says
 * who could enter a volume when it was deleted, so only root reads its snapshots. */
static int query_withdrawn(const struct kv__store *st, const struct fs *past, const struct fs_snapshot *snapshot,
                           const struct kv_op *op, struct kv__result *res)
{
    struct fs_old_access access = kv__old_access(op, snapshot->id);
    struct fs_snapshot latest;
    struct fs_view view;
    if (snapshot->volume && fs_volume_of(&st->fs, snapshot->volume) != snapshot->volume) {
        res->reply.off = fs_user(0);
        return 0;
    }
    if (st->site != KV_SITE_STANDBY) return fs_find_withdrawal(&st->fs, past, &access, &res->reply.off);
    if (!fs_snapshot_get(&st->fs, kv__site_state(st).base.id, &latest)) return 0;
    fs_view_open(&view, &st->fs, &latest, NULL);
    access.only_volume = snapshot->volume;
    access.latest = &(struct fs){.map = view.map, .extended = true, .view = true};
    const int err = fs_find_withdrawal(&st->fs, past, &access, &res->reply.off);
    fs_view_close(&view);
    return err;
}

static int query_narrowed(const struct fs *fs, const struct fs *past, const struct fs_snapshot *snapshot,
                          const struct kv_op *op, struct kv__result *res)
{
    struct fs_narrowing narrowing;
    const struct fs_old_access access = {.ino = fs_untagged(op->ino),
                                         .snapshot = snapshot->id,
                                         .entries = slice_after(op->name, strlen(FS_NARROWED_XATTR))};
    const int err = fs_narrow(fs, past, &access, &narrowing);
    if (err || !narrowing.differs) return err ? err : -ENODATA;
    fs_rights_encode(&narrowing.rights, &res->data);
    res->reply.data = buf_slice(&res->data);
    return 0;
}

struct name_search {
    struct slice prefix;
    uint64_t ino;
    unsigned steps;
    bool may_match;
};

static bool try_name(void *search, struct slice name, const struct fs_attr *entry)
{
    struct name_search *s = search;
    if (!slice_starts_with(name, s->prefix)) return false;
    s->may_match = entry->ino == s->ino || ++s->steps > NAME_STEPS_MAX;
    return !s->may_match;
}

/* Returns whether the keys with this prefix can overlap a volume. A snapshot cannot find a name by its inode, so this
 * climbs from the volume to the last directory of the prefix, and searches that. */
static bool overlaps(const struct fs *tree, uint64_t volume, struct slice prefix, struct name_search *s)
{
    uint64_t dir = FS_ROOT_INO;
    for (const uint8_t *slash; dir && prefix.n && (slash = memchr(prefix.p, '/', prefix.n));) {
        const size_t length = (size_t)(slash - prefix.p);
        dir = fs_child(tree, dir, slice_of(prefix.p, length), NULL);
        if (dir == volume) return true;
        prefix = slice_after(prefix, length + 1);
    }
    *s = (struct name_search){.prefix = prefix, .ino = volume, .steps = s->steps};
    for (uint64_t parent; (parent = fs_child(tree, s->ino, slice_str(".."), NULL)) != dir; s->ino = parent) {
        if (parent <= FS_ROOT_INO) return false;
        if (++s->steps > NAME_STEPS_MAX) return true;
    }
    if (!dir || !prefix.n) return dir != 0;
    if (fs_child(tree, dir, prefix, NULL) == s->ino) return true;
    fs_entries(tree, dir, prefix, try_name, s);
    return s->may_match;
}

/* The volume's present path is the quicker way, if the snapshot has it there too. */
static bool lacks_keys(const struct fs *fs, const struct fs *tree, uint32_t snapshot, struct slice prefix)
{
    struct name_search search = {0};
    struct buf key = {0};
    struct fs_attr root;
    bool lacks = false;
    for (uint64_t id = 0; !lacks && (id = fs_omitted_next(fs->map, snapshot, id)); buf_clear(&key)) {
        const bool has_moved = fs_volume_key(fs, id, &key) || fs_walk(tree, buf_slice(&key), &root) || root.ino != id;
        put_u8(&key, '/');
        lacks = has_moved ? overlaps(tree, id, prefix, &search)
                          : slice_starts_with(buf_slice(&key), prefix) || slice_starts_with(prefix, buf_slice(&key));
    }
    buf_free(&key);
    return lacks;
}

/* Listings and lookups in an omitted volume fail with ENODATA, because programs would take its files for deleted. */
static int query_tree(const struct kv__store *st, const struct fs *tree, const struct fs_snapshot *snapshot,
                      const struct kv_op *op, struct kv__result *res)
{
    if (op->code == KV_WITHDRAWN) return query_withdrawn(st, tree, snapshot, op, res);
    if (op->code == KV_GETXATTR && slice_starts_with(op->name, slice_str(FS_NARROWED_XATTR)))
        return query_narrowed(&st->fs, tree, snapshot, op, res);
    const bool is_omitted = fs_snapshot_omits(st->map, snapshot->id, fs_untagged(op->ino));
    if (op->code == KV_READDIR && is_omitted) return -ENODATA;
    if (op->code == KV_LIST && lacks_keys(&st->fs, tree, snapshot->id, op->name)) return -ENODATA;
    const int err = scans_named(op) ? kv__tree_query(st, tree, op, res) : query_inode(st, tree, op, res);
    return op->code == KV_LOOKUP && is_omitted && err == -ENOENT ? -ENODATA : err;
}

int kv__named_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    struct fs_snapshot snapshot;
    struct fs_view view;
    bool scans = scans_named(op);
    if (st->level < LEVEL_0_3 && op->code != KV_SNAPSHOT_LIST) return -ENOENT;
    if (op->code == KV_SNAPSHOT_LIST) return list_snapshots(st, op, res);
    if (kv__volume_snapshots_answers(op->code)) return kv__volume_snapshots_query(st, op, res);
    if (!scans && fs_tag_of(op->ino) == FS_TAG_LIST) return query_list(&st->fs, op, res);
    bool found = scans ? kv__named_scanned(&st->fs, op, &snapshot) : fs_snapshot_tagged(&st->fs, op->ino, &snapshot);
    if (!found || (snapshot.kind == KV_SNAPSHOT_HIDDEN && op->code != KV_SNAPSHOT_READ)) return -ESTALE;
    fs_view_open(&view, &st->fs, &snapshot, st->fs.local.gaps);
    const struct fs tree = {.map = view.map, .extended = true, .view = true};
    const bool lists_above = op->code == KV_READDIR && snapshot.volume && !fs_volume_of(&tree, fs_untagged(op->ino));
    int err = lists_above ? -EXDEV : query_tree(st, &tree, &snapshot, op, res);
    fs_view_close(&view);
    if (!view.exhausted) return err;
    kv__query_blank(st, res);
    res->reply.off = op->off;
    res->more = true;
    return QE_BUSY;
}
