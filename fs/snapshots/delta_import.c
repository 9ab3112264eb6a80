/* delta_import.c - applies the records of a delta to the current tree. See delta.h.
 *
 * A record has no side effects, and neither flags nor quotas refuse it. Snapshots stay as they are because every
 * changed row is saved as usual. The one exception would be a volume without snapshots, so nothing is put into a volume
 * while it is excluded, and none is excluded of which a snapshot shows entries.
 *
 * A record that would remove something from an own volume (unsent.h) is ignored, and any other is refused. */
#include "fs/accounts/marks.h"
#include "fs/data/data.h"
#include "fs/data/parity_mark.h"
#include "fs/snapshots/delta_walk.h"
#include "fs/dirent.h"
#include "fs/snapshots/hidden.h"
#include "fs/snapshots/history.h"
#include "fs/snapshots/last_rights.h"
#include "fs/accounts/quota.h"
#include "fs/session.h"
#include "fs/keys/stamp.h"
#include "fs/snapshots/omitted.h"
#include "fs/snapshots/unsent.h"
#include "fs/xattr.h"

enum {
    VERSION_SHIFT = 16,      /* Versions follow the log index, so that they also rise for an inode that returns. */
    PAGE_ROWS_MAX = 1 << 20, /* No further data is shared by a page that has changed so many rows. */
};

struct importer {
    struct fs *fs;
    const struct fs_import *page;
    struct reader data;
};

static void raise_version(const struct importer *im, struct inode *n)
{
    n->a.version = max_u64(n->a.version + 1, im->page->loc.index << VERSION_SHIFT);
    fs__stamp(im->fs, n);
}

static bool is_hidden(const struct fs *fs, const struct inode *n)
{
    return n->a.nlink == 0 || (!fs__is_volume_root(n) && fs__volume_excluded(fs->map, n->volume));
}

static void give_parity(struct fs *fs, uint64_t id)
{
    struct fs_volume volume;
    if (fs_volume_get(fs, id, &volume) && !volume.parity) fs_volume_give_parity(fs, id);
}

/* ---- ranges ---- */

static int plan_shared(const struct importer *im, struct data *d, const struct fs_record *record)
{
    struct fs_view base;
    struct inode donor;
    if (im->fs->freed > PAGE_ROWS_MAX) return -E2BIG;
    uint32_t snapshot = record->kind == FS_RECORD_FROM_OTHER ? record->snapshot : im->page->base;
    if (!fs_delta_view_open(&base, im->fs, snapshot, false)) return -ESTALE;
    const struct omap *map = record->kind == FS_RECORD_FROM_TREE ? im->fs->map : base.map;
    int err = fs__regular_get(map, record->donor, &donor);
    if (!err) err = fs__data_plan_copy(d, im->fs, map, donor.contents, record->donor_off, record->off, record->len);
    fs_view_close(&base);
    return err;
}

static int plan_range(struct importer *im, struct data *d, const struct fs_record *record)
{
    struct extent e = {
        .off = record->off, .len = (uint32_t)record->len, .reserved = record->kind == FS_RECORD_RESERVED};
    if (record->kind == FS_RECORD_HOLE || record->kind == FS_RECORD_MISSING) return 0;
    if (e.reserved) return fs__plan_add(&d->plan, im->fs->map, &e, false);
    if (fs__extent_end(&e) > d->inode.a.size) return -EINVAL;
    if (record->kind != FS_RECORD_DATA && record->kind != FS_RECORD_PACKED) return plan_shared(im, d, record);
    e.pack = fs_record_pack(record);
    e.bytes = reader_take(&im->data, fs__extent_stored(&e));
    if (!e.bytes) return -EINVAL;
    e.inlined = !e.pack.sizes && e.len <= FS_INLINE_MAX;
    e.loc = im->page->loc;
    e.loc.off += (uint32_t)(e.bytes - im->page->data.p);
    return fs__plan_add(&d->plan, im->fs->map, &e, false);
}

static int store_range(struct importer *im, struct inode *n, const struct fs_record *record)
{
    struct data d;
    if (!fs__is_regular(n)) return -EINVAL;
    int err = fs__data_init_at(&d, im->fs, n);
    if (!err) err = fs__plan_init_bounded(&d.plan, im->fs, n->contents, record->off, record->off + record->len);
    if (!err) err = plan_range(im, &d, record);
    if (!err) err = fs__data_store_extents(&d, im->fs);
    fs__plan_free(&d.plan);
    *n = d.inode;
    return err;
}

/* A volume that is known only from a snapshot has lost its options. In a rewind, its marked data proves that it had
 * parity. A transfer has to send such data again. */
static int import_range(struct importer *im, struct inode *n, const struct fs_record *record)
{
    const int err = store_range(im, n, record);
    if (err != -EXDEV) return err;
    if (im->page->rewinds) {
        give_parity(im->fs, n->volume);
        return store_range(im, n, record);
    }
    if (!im->page->left_holes) return err;
    *im->page->left_holes = true;
    return store_range(im, n, &(struct fs_record){.kind = FS_RECORD_HOLE, .off = record->off, .len = record->len});
}

/* ---- entries ---- */

static int remove_entry(struct fs *fs, struct inode *dir, struct slice name)
{
    struct dirent entry;
    int err = fs__dirent_get(fs->map, dir->a.ino, name, &entry);
    if (err) return err == -ENOENT ? 0 : err;
    const struct inode child = {.a.mode = entry.type};
    if (fs__dir_may_lose(dir, &child)) return -EUCLEAN;
    fs__dirent_del(fs->map, dir->a.ino, name);
    fs__name_moved(fs->map, entry.ino, dir->a.ino, 0);
    fs__dir_lose(dir, &child);
    return 0;
}

/* Call this before the entry is removed or replaced. A rewind removes nothing that a user has closed. */
static void keep_last_rights(const struct importer *im, const struct inode *dir, struct slice name)
{
    struct dirent entry;
    if (!im->page->rewinds && fs__dirent_get(im->fs->map, dir->a.ino, name, &entry) == 0)
        fs__last_rights_keep_imported(im->fs, im->page->base, (struct fs_departure){dir->a.ino, name, entry.ino, 0});
}

static void remove_entries(const struct importer *im, struct inode *dir)
{
    struct fs *fs = im->fs;
    uint8_t name[KEY_MAX];
    for (struct omap_iter it; fs__seek_rows(&it, fs->map, ROW_ENTRY, dir->a.ino);) {
        struct slice stored = fs__key_tail(omap_iter_key(&it));
        struct dirent entry;
        bool is_readable = fs__dirent_decode(omap_iter_value(&it), &entry) == 0;
        memcpy(name, stored.p, stored.n);
        if (stored.n <= FS_NAME_MAX) keep_last_rights(im, dir, slice_of(name, stored.n));
        fs__dirent_del(fs->map, dir->a.ino, slice_of(name, stored.n));
        if (is_readable) fs__name_moved(fs->map, entry.ino, dir->a.ino, 0);
    }
    dir->a.size = 0;
    dir->a.nlink = 2;
}

static int import_entry(struct fs *fs, struct inode *dir, const struct fs_record *record)
{
    struct dirent entry;
    struct slice name = record->name;
    if (fs__volume_excluded(fs->map, dir->volume))
        return fs->level >= LEVEL_0_7 && record->kind == FS_RECORD_NO_ENTRY ? 0 : -EINVAL;
    if (record->kind == FS_RECORD_NO_ENTRY) return remove_entry(fs, dir, name);
    if (!fs__is_dir(dir) || fs__name_check(name) || fs__is_dot(name) || fs__is_dotdot(name)) return -EINVAL;
    if (fs__dirent_decode(record->value, &entry) || entry.ino >= FS_DELTA_INO_END || entry.type > S_IFMT)
        return -EINVAL;
    if (entry.named != STAMP_NONE) return -EINVAL;
    const struct inode child = {.a = {.ino = entry.ino, .mode = entry.type},
                                .volume =
                                    dir->volume || !S_ISDIR(entry.type) ? dir->volume : fs_volume_of(fs, entry.ino)};
    int err = fs__dir_may_gain(dir, &child);
    if (!err) err = remove_entry(fs, dir, name);
    if (err) return err;
    fs__dirent_put(fs->map, dir->a.ino, name, &child, fs__stamp_for(fs, &child));
    fs__name_moved(fs->map, entry.ino, 0, dir->a.ino);
    fs__names_imported(fs->map, entry.ino);
    fs__dir_gain(dir, &child);
    return 0;
}

/* ---- inodes ---- */

static int free_inode(struct fs *fs, struct inode *n)
{
    struct counters counters;
    struct funeral funeral = {0};
    int err = fs__counters_get(fs->map, &counters);
    if (!err) err = fs__funeral_init(&funeral, fs->map, n, &counters);
    if (!err) {
        fs__funeral_apply(&funeral, fs, n, &counters);
        fs__counters_put(fs->map, &counters);
    }
    fs__funeral_free(&funeral);
    return err;
}

/* A former source can have files in a volume without snapshots. No delta names them. */
static void free_hidden_files(const struct importer *im, uint64_t volume)
{
    struct fs *fs = im->fs;
    struct inode n;
    for (uint64_t ino = fs_next_inode(fs, 0); ino; ino = fs_next_inode(fs, ino + 1)) {
        if (fs__inode_get(fs->map, ino, &n) || n.volume != volume || ino == volume) continue;
        if (fs__is_dir(&n)) remove_entries(im, &n);
        free_inode(fs, &n);
    }
}

/* Removes the rows that depend on the inode's type. */
static int remove_contents(struct importer *im, struct inode *n)
{
    struct key k;
    if (fs__is_regular(n)) return import_range(im, n, &(struct fs_record){.kind = FS_RECORD_HOLE, .len = FS_SIZE_MAX});
    if (n->a.size && fs__volume_excluded(im->fs->map, n->volume)) free_hidden_files(im, n->volume);
    if (fs__is_dir(n)) remove_entries(im, n);
    omap_del(im->fs->map, fs__key_id(&k, ROW_TARGET, n->a.ino));
    return 0;
}

static bool has_marked_data(const struct fs *fs, const struct inode *n)
{
    struct extent_iter it;
    struct extent e;
    for (int got = fs__extent_first(&it, fs->map, n->contents, 0, &e); got > 0; got = fs__extent_next(&it, &e))
        if (fs__extent_in_log(&e) && fs_is_marked(fs, e.loc)) return true;
    return false;
}

/* Call it before an inode ceases to be in a parity volume. A rewind replaces the marked data anyway. */
static int shed_marked_data(struct importer *im, struct inode *n)
{
    if (im->page->rewinds || !fs__is_regular(n) || !has_marked_data(im->fs, n)) return 0;
    if (!im->page->left_holes) return -EXDEV;
    *im->page->left_holes = true;
    return remove_contents(im, n);
}

static int remove_inode(struct importer *im, struct inode *n)
{
    if (fs__unsent_is_own(im->fs, n->volume)) return -ENOTEMPTY;
    int err = n->a.ino == FS_ROOT_INO ? -EINVAL : remove_contents(im, n);
    return err ? err : free_inode(im->fs, n);
}

static void keep_local_fields(const struct inode *old, struct inode *n)
{
    n->contents = old->contents;
    n->a.blocks = old->a.blocks;
    n->allocation = (struct allocation){.bytes = fs__allocated(old), .rounding = old->allocation.rounding};
    if (!fs__is_dir(n)) return;
    n->a.size = old->a.size;
    n->a.nlink = old->a.nlink;
}

static uint64_t *counter_of(struct counters *counters, const struct inode *n)
{
    return fs__is_dir(n) ? &counters->dirs : &counters->files;
}

static int count_new_type(struct fs *fs, const struct inode *old, const struct inode *n)
{
    struct counters counters;
    if (fs__counters_get(fs->map, &counters)) return -EUCLEAN;
    if (old->a.mode) --*counter_of(&counters, old);
    ++*counter_of(&counters, n);
    counters.next_ino = max_u64(counters.next_ino, n->a.ino + 1);
    fs__counters_put(fs->map, &counters);
    return 0;
}

/* The row of a volume is made for its first inode, which need not be its root. The old inode row goes, so that
 * fs__inode_put() counts the inode as new. */
static void change_volume(struct fs *fs, const struct inode *n)
{
    struct key k;
    struct fs_volume volume;
    fs__account_removal(fs->map, n->a.ino);
    omap_del(fs->map, fs__key_id(&k, ROW_INODE, n->a.ino));
    if (n->volume && !fs_volume_get(fs, n->volume, &volume))
        fs__volume_put(fs->map, &(struct fs_volume){.id = n->volume});
}

/* A file that was once emptied here finds its extents under another number, which an imported inode must not have. */
static bool number_is_taken(const struct fs *fs, uint64_t ino)
{
    struct extent_iter it;
    struct extent e;
    return fs__extent_first(&it, fs->map, ino, 0, &e) != 0;
}

static bool was_elsewhere(const struct fs *fs, const struct inode *n)
{
    struct key k;
    struct inode past;
    const struct slice key = fs__key_id(&k, ROW_INODE, n->a.ino);
    for (struct saved_row row = {0}; fs__saved_find(fs->map, key, row.id + 1, &row);)
        if (row.present && fs__inode_decode(row.value, n->a.ino, &past) == 0 && past.volume != n->volume) return true;
    return false;
}

/* An inode moves into a volume by an adoption, or if the source has reused its number, as it can after `recover`. */
static void note_volume(struct fs *fs, const struct inode *old, const struct inode *n)
{
    if (fs->level < LEVEL_0_12 || (old->a.mode && old->volume == n->volume)) return;
    if (old->a.mode) fs__omitted_forget_file(fs, old);
    if (n->volume && !fs__is_volume_root(n) && (old->a.mode || was_elsewhere(fs, n))) fs__omitted_mix(fs, n->volume);
    if (fs->volume_snapshots && (old->volume || was_elsewhere(fs, n)))
        fs__omitted_mix(fs, n->volume ? n->volume : IN_NO_VOLUME);
}

/* Only the attributes of its root are the source's. */
static bool changes_own_volume(const struct fs *fs, const struct inode *old, const struct inode *n)
{
    if (fs__is_dir(n) && fs__is_volume_root(n) && old->volume == n->volume) return false;
    return fs__unsent_is_own(fs, old->volume) || fs__unsent_is_own(fs, n->volume);
}

/* A number changes its type only if the source has reused it, as it can after `recover`. */
static int import_inode(struct importer *im, struct inode *old, const struct fs_record *record)
{
    struct fs *fs = im->fs;
    struct inode n;
    struct key k;
    struct slice target = {0};
    int options;
    if (!fs__delta_inode_decode(record, &n, &target, &options) || is_hidden(fs, &n)) return -EINVAL;
    if (options >= 0 && fs->level < LEVEL_0_13) return -EINVAL;
    if (changes_own_volume(fs, old, &n)) return -ENOTEMPTY;
    if (!old->a.mode && number_is_taken(fs, n.a.ino)) return -EEXIST;
    bool same_type = (old->a.mode & S_IFMT) == (n.a.mode & S_IFMT), moves = old->volume != n.volume;
    bool hides_entries = fs__volume_excluded(fs->map, old->volume) || fs__volume_excluded(fs->map, n.volume);
    int err = old->a.mode && (!same_type || (moves && hides_entries)) ? remove_contents(im, old) : 0;
    const bool has_parity = (options >= 0 && options & FS_VOLUME_PARITY) || fs_volume_has_parity(fs, n.volume);
    if (!err && moves && !has_parity && fs_volume_has_parity(fs, old->volume)) err = shed_marked_data(im, old);
    if (!err && !same_type) err = count_new_type(fs, old, &n);
    if (err) return err;
    note_volume(fs, old, &n);
    if (same_type) keep_local_fields(old, &n);
    n.a.version = old->a.version;
    n.a.has_xattr = old->a.has_xattr;
    fs__stamp(fs, &n);
    if (moves) change_volume(fs, &n);
    if (options >= 0 && options & FS_VOLUME_PARITY) give_parity(fs, n.volume);
    if (moves && old->a.mode && fs_volume_has_parity(fs, n.volume)) fs__marks_begin(fs);
    fs__inode_put(fs->map, &n);
    if (fs__has_further_names(&n)) fs__names_imported(fs->map, n.a.ino);
    if (S_ISLNK(n.a.mode)) omap_put(fs->map, fs__key_id(&k, ROW_TARGET, n.a.ino), target);
    return 0;
}

/* ---- volumes ---- */

/* The size of a volume's root also counts the entries that were hidden. Those have no saved rows. */
static bool has_saved_entry(const struct fs *fs, uint64_t dir, uint32_t since)
{
    struct key k;
    struct saved_key first;
    struct omap_iter it;
    struct saved_row row;
    omap_seek(&it, fs->map, fs__saved_key(&first, fs__key_id(&k, ROW_ENTRY, dir), 0));
    for (; fs__saved_row(&it, &row) && row.key.p[0] == ROW_ENTRY && fs__key_get_id(row.key) == dir; omap_next(&it))
        if (row.present && row.id >= since) return true;
    return false;
}

static bool was_always_empty(const struct fs *fs, const struct inode *root)
{
    struct key k;
    struct inode past;
    struct slice key = fs__key_id(&k, ROW_INODE, root->a.ino);
    for (struct saved_row row = {0}; fs__saved_find(fs->map, key, row.id + 1, &row);) {
        if (!row.present || fs__inode_decode(row.value, root->a.ino, &past)) continue;
        if (fs__is_volume_root(&past) && past.a.size)
            return fs->level >= LEVEL_0_7 && root->a.size == 0 && !has_saved_entry(fs, root->a.ino, row.id);
    }
    return root->a.size == 0;
}

static bool has_mark(const struct fs *fs, uint64_t root, const char *name)
{
    return fs_getxattr(fs, root, slice_str(name), &(struct slice){0}) == 0;
}

/* The settings are newer than the tree, in which the mark of
 * `undelete` shows a rollback that has been finished since. A source of 0.12.0 sends no options. */
static void take_options(struct fs *fs, struct fs_volume *volume, int sent)
{
    const uint32_t kept = fs_volume_options(volume) & (sent < 0 ? FS_VOLUME_OPTIONS : FS_VOLUME_NO_SNAPSHOTS);
    fs_volume_take_options(volume, kept | (sent < 0 ? 0 : (uint32_t)sent));
    if (sent < 0) volume->exclusive |= has_mark(fs, volume->id, FS_EXCLUSIVE_MARK);
    if (sent >= 0) volume->unfinished |= has_mark(fs, volume->id, FS_TRUSTED_MARK);
    fs_volume_advise(fs, volume->id, (struct slice){0});
}

/* The source has given the number of a parity volume to another volume. */
static int shed_volume(struct importer *im, uint64_t volume)
{
    struct inode n;
    int err = 0;
    for (uint64_t ino = fs_next_inode(im->fs, 0); ino && !err; ino = fs_next_inode(im->fs, ino + 1))
        if (fs__inode_get(im->fs->map, ino, &n) == 0 && n.volume == volume) err = shed_marked_data(im, &n);
    return err;
}

static int announce_parity(struct fs *fs, uint64_t id)
{
    struct fs_volume volume;
    if (fs->level < LEVEL_0_13 || id <= FS_ROOT_INO) return -EINVAL;
    if (!fs_volume_get(fs, id, &volume)) fs__volume_put(fs->map, &(struct fs_volume){.id = id, .parity = true});
    return 0;
}

/* The source also lists volumes that are newer than the snapshot. An own volume keeps its settings with its files. */
static int import_volume(struct importer *im, const struct inode *root, struct slice settings)
{
    struct fs *fs = im->fs;
    struct fs_volume volume;
    if (!fs__is_volume_root(root) || !fs_volume_get(fs, root->volume, &volume)) return 0;
    bool excluded = volume.no_snapshots;
    int options;
    if (!fs__delta_volume_decode(settings, &volume, &options) || (options >= 0 && fs->level < LEVEL_0_13))
        return -EINVAL;
    const bool stays = options >= 0 && options & FS_VOLUME_NO_STANDBY, is_own = fs__unsent_is_own(fs, volume.id);
    if (stays && fs->level < LEVEL_0_15) return -EINVAL;
    if (is_own) return stays ? 0 : -ENOTEMPTY;
    if (options >= 0 && options & FS_VOLUME_PARITY && !volume.parity) fs__marks_begin(fs);
    if (volume.parity && options >= 0 && !(options & FS_VOLUME_PARITY)) {
        const int err = shed_volume(im, volume.id);
        if (err) return err;
        check(fs_volume_get(fs, root->volume, &volume) && fs__delta_volume_decode(settings, &volume, &options));
    }
    if (fs->level >= LEVEL_0_13) take_options(fs, &volume, options);
    volume.no_snapshots = excluded || (volume.no_snapshots && !volume.used.files && was_always_empty(fs, root));
    fs__volume_put(fs->map, &volume);
    fs__unsent_note(fs, volume.id);
    if (stays && root->a.size) fs__unsent_add_own(fs, volume.id);
    return 0;
}

/* A site that got a volume only from a snapshot, after its deletion, does not know that it was excluded. If such a
 * site sends files for it, the volume gets snapshots, unless it has hidden files, which may be the only copy. */
static int include_volume(struct fs *fs, const struct inode *root)
{
    struct fs_volume volume;
    if (fs->level < LEVEL_0_7 || !fs__is_dir(root) || !fs__volume_excluded(fs->map, root->volume)) return 0;
    if (root->a.size) return -ENOTEMPTY;
    check(fs_volume_get(fs, root->volume, &volume));
    volume.no_snapshots = false;
    fs__volume_put(fs->map, &volume);
    return 0;
}

/* ---- pages ---- */

static bool is_removal(const struct fs_record *record)
{
    return record->kind == FS_RECORD_NO_ENTRY || record->kind == FS_RECORD_NO_XATTR ||
           record->kind == FS_RECORD_NO_INODE;
}

/* `n` is zeroed if the inode is missing. It may then have been deleted from an own volume. */
static bool concerns_own_files(const struct fs *fs, const struct inode *n, const struct fs_record *record)
{
    if (!n->a.mode) return is_removal(record) && fs__unsent_list(fs->map, FS_DELTA_LIVE).n;
    if (!fs__unsent_is_own(fs, n->volume) || record->kind == FS_RECORD_VOLUME) return false;
    return !fs__is_volume_root(n) || record->kind == FS_RECORD_ENTRY || record->kind == FS_RECORD_NO_ENTRY;
}

static int import_record(struct importer *im, const struct fs_record *record)
{
    struct fs *fs = im->fs;
    struct inode n = {0};
    if (record->kind > FS_RECORD_VOLUME && fs->level < LEVEL_0_7) return -EINVAL;
    if (record->kind == FS_RECORD_PACKED && fs->level < LEVEL_0_9) return -EINVAL;
    if (record->kind == FS_RECORD_PARITY) return announce_parity(fs, record->ino);
    if (record->kind == FS_RECORD_LAST_RIGHTS) return fs__last_rights_import(fs, record);
    int err = fs__inode_get(fs->map, record->ino, &n);
    if (err && err != -ENOENT) return err;
    /* Any inode can name a hidden one as its volume, and a rewind then lists that volume. */
    if (!err && is_hidden(fs, &n)) return record->kind == FS_RECORD_VOLUME ? 0 : -EINVAL;
    if (concerns_own_files(fs, &n, record)) return is_removal(record) ? 0 : -ENOTEMPTY;
    raise_version(im, &n);
    switch (record->kind) {
    case FS_RECORD_INODE:
        return import_inode(im, &n, record);
    case FS_RECORD_NO_INODE:
        return err ? 0 : remove_inode(im, &n);
    case FS_RECORD_VOLUME:
        return err ? 0 : import_volume(im, &n, record->value);
    case FS_RECORD_XATTR:
        if (!err) fs__xattr_put(fs->map, &n, record->name, record->value);
        break;
    case FS_RECORD_NO_XATTR:
        if (!err) fs__xattr_del(fs->map, &n, record->name);
        break;
    case FS_RECORD_ENTRY:
    case FS_RECORD_NO_ENTRY:
        if (!err) keep_last_rights(im, &n, record->name);
        if (!err && record->kind == FS_RECORD_ENTRY) err = include_volume(fs, &n);
        if (!err) err = import_entry(fs, &n, record);
        break;
    default:
        return import_range(im, &n, record);
    }
    if (!err) fs__inode_put(fs->map, &n);
    return err;
}

bool fs_import_ready(const struct fs *fs)
{
    struct key k;
    struct omap_iter it;
    return !omap_seek(&it, fs->map, fs__key_id(&k, ROW_OWED, 0)) || omap_iter_key(&it).p[0] != ROW_OWED;
}

int fs_import_page(struct fs *fs, const struct fs_import *page)
{
    struct importer im = {fs, page, reader_of(page->data)};
    struct reader in = reader_of(page->records);
    for (struct fs_record record; fs_record_next(&in, &record);) {
        int err = import_record(&im, &record);
        if (err) return err;
    }
    return reader_done(&in) && reader_done(&im.data) ? 0 : -EINVAL;
}

bool fs_import_may_rewind(const struct fs *fs, uint32_t snapshot)
{
    struct fs_snapshot past = {0};
    struct inode root;
    fs_snapshot_get(fs, snapshot, &past);
    for (struct reader in = reader_of(fs__unsent_list(fs->map, FS_DELTA_LIVE)); reader_left(&in);) {
        const uint64_t id = get_u64(&in);
        if (id >= past.next_ino || !fs__saved_inode(fs->map, id, snapshot, &root) || root.volume != id) return false;
    }
    /* Files that the owner has since given up would come back as own ones. */
    for (struct reader in = reader_of(fs__unsent_list(fs->map, snapshot)); reader_left(&in);) {
        const uint64_t id = get_u64(&in);
        if (!fs__unsent_is_own(fs, id) && fs__saved_inode(fs->map, id, snapshot, &root) && root.a.size) return false;
    }
    return !fs_marks_postdate(fs, snapshot);
}

/* The rows of deleted volumes stay until now, so that a rewind finds their settings. */
void fs_import_finish(struct fs *fs, uint64_t next_ino)
{
    struct counters counters;
    for (struct fs_volume volume = {0}; fs_volume_next(fs, volume.id, &volume);) {
        if (fs_volume_of(fs, volume.id) == volume.id) continue;
        fs__volume_remove(fs, volume.id);
    }
    if (fs__counters_get(fs->map, &counters)) return;
    counters.next_ino = max_u64(counters.next_ino, min_u64(next_ino, FS_DELTA_INO_END));
    fs__counters_put(fs->map, &counters);
}

/* ---- withholding a file ---- */

/* Appends a record that removes the name. */
static bool list_name(void *records, uint64_t dir, struct slice name)
{
    fs_record_encode(&(struct fs_record){.kind = FS_RECORD_NO_ENTRY, .ino = dir, .name = name}, records);
    return true;
}

static bool find_earlier_version(const struct omap *base, const struct inode *n, struct slice names, struct inode *out)
{
    struct fs_record name;
    struct dirent entry;
    if (fs__regular_get(base, n->a.ino, out) == 0 && out->a.btime == n->a.btime) return true;
    for (struct reader in = reader_of(names); fs_record_next(&in, &name);)
        if (fs__dirent_get(base, name.ino, name.name, &entry) == 0 && fs__regular_get(base, entry.ino, out) == 0)
            return true;
    return false;
}

/* The earlier contents get their earlier owner and mode, because the new ones may admit other users. */
static int restore_version(struct importer *im, struct inode *n, const struct inode *earlier)
{
    const struct fs_record contents = {.kind = FS_RECORD_FROM_BASE, .donor = earlier->a.ino, .len = earlier->a.size};
    raise_version(im, n);
    n->a.size = earlier->a.size;
    n->a.mtime = earlier->a.mtime;
    n->a.mode = earlier->a.mode;
    n->a.uid = earlier->a.uid;
    n->a.gid = earlier->a.gid;
    int err = remove_contents(im, n);
    im->fs->freed = 0; /* The file cannot be restored in parts, so the limit of a page does not apply. */
    return err || !contents.len ? err : import_range(im, n, &contents);
}

int fs_import_withhold(struct fs *fs, uint32_t base, uint64_t ino, uint64_t index)
{
    struct fs_view view;
    struct inode n, earlier;
    struct buf removal = {0};
    if (fs__regular_get(fs->map, ino, &n) || is_hidden(fs, &n)) return 0;
    if (!fs_delta_view_open(&view, fs, base, false)) return -ESTALE;
    fs_names(fs, ino, list_name, &removal);
    bool found = find_earlier_version(view.map, &n, buf_slice(&removal), &earlier);
    fs_view_close(&view);
    fs_record_encode(&(struct fs_record){.kind = FS_RECORD_NO_INODE, .ino = ino}, &removal);
    const struct fs_import page = {.base = base, .records = buf_slice(&removal), .loc.index = index};
    int err =
        found ? restore_version(&(struct importer){.fs = fs, .page = &page}, &n, &earlier) : fs_import_page(fs, &page);
    buf_free(&removal);
    return err;
}
