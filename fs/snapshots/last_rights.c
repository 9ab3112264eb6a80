/* last_rights.c - see last_rights.h. */
#include "fs/snapshots/last_rights.h"

#include "base/scoped.h"
#include "fs/dirent.h"
#include "fs/snapshots/delta.h"
#include "fs/snapshots/heirs.h"
#include "fs/snapshots/hidden.h"
#include "fs/snapshots/history.h"

enum {
    VERSIONS_MAX = 64, /* An inode with more saved rows counts as changed. */
    DEPTH_MAX = 32,    /* The replacement of a higher directory is not noticed. */
    ALIASES_MAX = 8,
    RENAMED_MAX = 8,          /* So many equal directories that have left an entry keep their own records. */
    ROW_BYTES_MAX = 16 * KIB, /* Any further record of an entry closes it to everybody. */
    PAGE_BYTES = 128 * KIB,
    PAGE_ROWS = 8192,
    OPEN_FILE = S_IRUSR | S_IRGRP | S_IROTH,
    OPEN_DIRECTORY = OPEN_FILE | S_IXUSR | S_IXGRP | S_IXOTH,
};

#define ITSELF   slice_str(".")
#define REPLACED slice_str("..")

struct slice fs__acl_of(const struct fs *fs, const struct fs_attr *inode)
{
    struct slice acl;
    const bool has_acl = inode->has_xattr && fs_getxattr(fs, inode->ino, slice_str(FS_XATTR_ACL_ACCESS), &acl) == 0;
    return has_acl ? acl : (struct slice){0};
}

/* ---- rows ---- */

static bool find_row(const struct fs *fs, uint64_t id, struct slice name, struct saved_row *out)
{
    struct key k;
    return fs__saved_find(fs->map, fs__key_name(&k, ROW_NAME, id, name), 0, out);
}

struct reader fs__last_rights_at(const struct fs *fs, uint64_t dir, struct slice name)
{
    struct saved_row row;
    return reader_of(find_row(fs, dir, name, &row) ? row.value : slice_str(""));
}

bool fs__last_rights_of(const struct fs *fs, uint64_t ino, struct fs_last_rights *out)
{
    struct reader in = fs__last_rights_at(fs, ino, ITSELF);
    return fs__last_rights_next(&in, out);
}

static bool have_same_mode(const struct fs_attr *a, const struct fs_attr *b)
{
    return a->mode == b->mode && a->uid == b->uid && a->gid == b->gid;
}

static bool are_equal(const struct fs_last_rights *a, const struct fs_last_rights *b)
{
    return have_same_mode(&a->attr, &b->attr) && a->dir == b->dir && slice_eq(a->acl, b->acl);
}

static unsigned count_equal(struct reader in, const struct fs_last_rights *rights)
{
    unsigned count = 0;
    for (struct fs_last_rights other; fs__last_rights_next(&in, &other);) count += are_equal(&other, rights);
    return count;
}

void fs__last_rights_put(struct fs *fs, uint64_t id, struct slice name, struct slice records)
{
    struct key k;
    struct saved_key saved;
    struct saved_row row;
    const struct slice key = fs__key_name(&k, ROW_NAME, id, name);
    if (find_row(fs, id, name, &row)) omap_del(fs->map, fs__saved_key(&saved, key, row.id));
    if (records.n) fs__saved_add(fs->map, key, fs->last.id, records);
    fs->freed++;
}

/* Replaces the record of an inode, or an equal record of an entry. The record of a directory also leads to the
 * namesakes in it, so it gives way only when there are too many. */
static void store(struct fs *fs, uint64_t id, struct slice name, struct fs_last_rights rights)
{
    struct saved_row row = {.value = slice_str("")};
    struct fs_last_rights other;
    SCOPED_BUF value = {0};
    check(fs->level >= LEVEL_0_14 && fs->last.id);
    const bool exists = find_row(fs, id, name, &row);
    if (exists && row.value.n >= ROW_BYTES_MAX)
        rights = (struct fs_last_rights){
            .snapshot = rights.snapshot, .oldest = rights.oldest, .attr.mode = rights.attr.mode & S_IFMT};
    struct reader in = reader_of(exists ? row.value : slice_str(""));
    for (unsigned equals = count_equal(in, &rights); fs__last_rights_next(&in, &other);) {
        const bool is_equal = are_equal(&other, &rights), is_directory = S_ISDIR(rights.attr.mode);
        const bool stays = is_equal && is_directory && equals-- < RENAMED_MAX && other.attr.ino != rights.attr.ino;
        if ((is_equal && !stays) || fs__is_dot(name)) {
            rights.oldest = min_u64(rights.oldest, other.oldest);
            rights.snapshot = (uint32_t)max_u64(rights.snapshot, other.snapshot);
        } else if (fs__last_rights_apply(fs, &other)) {
            fs__last_rights_encode(&other, &value);
        }
        if (is_equal && !is_directory && other.attr.ino != rights.attr.ino) rights.attr.ino = 0;
    }
    fs__last_rights_encode(&rights, &value);
    fs__last_rights_put(fs, id, name, buf_slice(&value));
}

/* ---- what the snapshots have ---- */

/* Advances `row`, which starts zeroed, to the next saved row of the key. */
static bool next_version(const struct fs *fs, struct slice key, struct saved_row *row)
{
    return fs__saved_find(fs->map, key, row->id + 1, row);
}

static bool is_in_snapshot(const struct fs *fs, uint64_t ino, uint32_t at_most)
{
    struct fs_snapshot snapshot;
    return fs__any_snapshot_at_most(fs, at_most, &snapshot) && ino < snapshot.next_ino &&
           fs__saved_inode(fs->map, ino, snapshot.id, &(struct inode){0});
}

static struct slice acl_in(const struct fs *fs, uint64_t ino, uint32_t id)
{
    struct key k;
    struct saved_row acl;
    const struct slice key = fs__key_name(&k, ROW_XATTR, ino, slice_str(FS_XATTR_ACL_ACCESS));
    return fs__saved_find(fs->map, key, id, &acl) || omap_get(fs->map, key, &acl.value) ? acl.value : (struct slice){0};
}

/* Compares with an inode of the snapshot `id`, or with a current one if that is UINT32_MAX. */
static bool is_like(const struct fs *fs, const struct fs_last_rights *rights, const struct inode *old, uint32_t id)
{
    return have_same_mode(&old->a, &rights->attr) && slice_eq(acl_in(fs, old->a.ino, id), rights->acl);
}

static bool load_last_version(const struct fs *fs, uint64_t ino, struct fs_last_rights *out)
{
    struct key k;
    struct saved_key end;
    struct omap_iter it;
    struct saved_row row;
    struct inode n;
    const struct slice key = fs__key_id(&k, ROW_INODE, ino);
    omap_seek_le(&it, fs->map, fs__saved_key(&end, key, UINT32_MAX));
    if (!fs__saved_row(&it, &row) || !slice_eq(row.key, key) || fs__inode_decode(row.value, ino, &n)) return false;
    *out = (struct fs_last_rights){.dir = n.parent, .attr = n.a, .acl = acl_in(fs, ino, row.id)};
    return true;
}

/* Compares with all saved versions of an inode. */
static bool differs_from_past(const struct fs *fs, uint64_t ino, const struct fs_last_rights *rights)
{
    struct key k;
    struct inode old;
    const struct slice key = fs__key_id(&k, ROW_INODE, ino);
    unsigned versions = 0;
    for (struct saved_row row = {0}; next_version(fs, key, &row);) {
        if (++versions > VERSIONS_MAX) return true;
        if (row.present && fs__inode_decode(row.value, ino, &old) == 0 && !is_like(fs, rights, &old, row.id))
            return true;
    }
    return false;
}

/* Returns the highest id up to which all snapshots are older than the inode. */
static uint32_t last_before(const struct fs *fs, uint64_t ino)
{
    struct fs_snapshot snapshot;
    uint32_t lo = 0, hi = fs->last.id;
    while (lo < hi) {
        const uint32_t middle = hi - (hi - lo) / 2;
        if (fs__any_snapshot_at_most(fs, middle, &snapshot) && ino < snapshot.next_ino)
            hi = snapshot.id - 1;
        else
            lo = middle;
    }
    return lo;
}

/* Returns whether a snapshot has the inode, but not under this name. */
static bool has_moved(const struct fs *fs, const struct fs_departure *d)
{
    struct key k;
    struct dirent entry;
    const uint64_t ino = d->ino;
    const struct slice key = fs__key_name(&k, ROW_ENTRY, d->dir, d->name);
    unsigned versions = 0;
    if (ino >= fs->last.next_ino) return false;
    for (struct saved_row row = {0}; next_version(fs, key, &row);) {
        if (++versions > VERSIONS_MAX) return true;
        const bool is_there = row.present && fs__dirent_decode(row.value, &entry) == 0 && entry.ino == ino;
        if (!is_there && is_in_snapshot(fs, ino, row.id)) return true;
    }
    return d->dir > ino && is_in_snapshot(fs, ino, last_before(fs, d->dir));
}

/* Steps through the inodes that an entry has had, from the oldest to the current one. */
struct bearers {
    uint64_t dir;
    struct slice name;
    /* The remaining fields start zeroed. */
    struct saved_row row; /* The current entry has the id UINT32_MAX. */
    struct dirent entry;
    unsigned versions;
};

static bool next_bearer(const struct fs *fs, struct bearers *b)
{
    struct key k;
    const struct slice key = fs__key_name(&k, ROW_ENTRY, b->dir, b->name);
    if (b->row.id == UINT32_MAX) return false;
    while (++b->versions <= VERSIONS_MAX && next_version(fs, key, &b->row))
        if (b->row.present && fs__dirent_decode(b->row.value, &b->entry) == 0) return true;
    b->row.id = UINT32_MAX;
    return fs__dirent_get(fs->map, b->dir, b->name, &b->entry) == 0;
}

/* Returns the lowest number of another inode of this type that the entry has had, and that the record could close. */
static uint64_t oldest_namesake(const struct fs *fs, struct bearers b, const struct fs_last_rights *rights)
{
    struct inode now;
    uint64_t oldest = UINT64_MAX;
    while (next_bearer(fs, &b)) {
        if (b.entry.ino == rights->attr.ino || b.entry.type != (rights->attr.mode & S_IFMT)) continue;
        const bool differs_now =
            fs__inode_get(fs->map, b.entry.ino, &now) == 0 && !is_like(fs, rights, &now, UINT32_MAX);
        if (rights->dir || S_ISDIR(b.entry.type) || differs_now || differs_from_past(fs, b.entry.ino, rights))
            oldest = min_u64(oldest, b.entry.ino);
    }
    return b.versions > VERSIONS_MAX ? min_u64(oldest, b.dir) : oldest;
}

/* A directory, and the ones that have had its path, as before a restore. */
struct aliases {
    uint64_t all[ALIASES_MAX];
    unsigned count;
};

static void add_alias(struct aliases *aliases, uint64_t dir)
{
    for (unsigned i = 0; i < aliases->count; i++)
        if (aliases->all[i] == dir) return;
    if (aliases->count < ALIASES_MAX) aliases->all[aliases->count++] = dir;
}

static bool take_name(void *bearers, uint64_t dir, struct slice name)
{
    *(struct bearers *)bearers = (struct bearers){.dir = dir, .name = name};
    return false;
}

static struct aliases aliases_of(const struct fs *fs, uint64_t dir, unsigned depth)
{
    struct aliases aliases = {{dir}, 1};
    struct bearers own = {0};
    struct fs_last_rights replaced;
    for (struct reader in = fs__last_rights_at(fs, dir, REPLACED); fs__last_rights_next(&in, &replaced);)
        if (replaced.dir) add_alias(&aliases, replaced.dir);
    if (depth < DEPTH_MAX) fs_names(fs, dir, take_name, &own);
    if (!own.dir) return aliases;
    const struct aliases parents = aliases_of(fs, own.dir, depth + 1);
    for (unsigned i = 0; i < parents.count; i++)
        for (struct bearers b = {.dir = parents.all[i], .name = own.name}; next_bearer(fs, &b);)
            if (S_ISDIR(b.entry.type)) add_alias(&aliases, b.entry.ino);
    return aliases;
}

/* ---- keeping ---- */

struct keeper {
    struct fs *fs;
    const struct fs *tree; /* has the permissions */
    uint32_t trusted;      /* A record with at least this snapshot is more recent than that tree. */
    unsigned levels;       /* of directories that get a record in advance */
};

static bool load(const struct keeper *k, uint64_t ino, struct fs_last_rights *out)
{
    struct inode n;
    if (fs__last_rights_of(k->fs, ino, out) && out->snapshot >= k->trusted) return true;
    if (fs__inode_get(k->tree->map, ino, &n)) return load_last_version(k->fs, ino, out);
    *out = (struct fs_last_rights){.dir = n.parent, .attr = n.a, .acl = fs__acl_of(k->tree, &n.a)};
    return true;
}

/* The directory may be newer than all snapshots. A record in advance makes it keep its last rights nevertheless. */
static void store_with_directories(const struct keeper *k, uint64_t id, struct slice name, struct fs_last_rights rights)
{
    struct fs_last_rights dir = rights;
    store(k->fs, id, name, rights);
    for (unsigned level = 0; level < k->levels && dir.dir > FS_ROOT_INO && load(k, dir.dir, &dir); level++) {
        dir.oldest = rights.oldest;
        dir.snapshot = rights.snapshot;
        store(k->fs, dir.attr.ino, ITSELF, dir);
    }
}

/* A directory that is about to be renamed must still find the ones whose path it has had. */
static void keep_aliases(struct fs *fs, uint64_t dir)
{
    const struct aliases dirs = aliases_of(fs, dir, 0);
    for (unsigned i = 1; i < dirs.count; i++) {
        const struct fs_last_rights replaced = {.snapshot = fs->last.id, .oldest = dirs.all[i], .dir = dirs.all[i]};
        if (fs__last_rights_apply(fs, &replaced)) store(fs, dir, REPLACED, replaced);
    }
}

/* A standby cannot tell a move from a removal, and its older snapshots may have a namesake of what has moved. The
 * source therefore records the move of any inode that a snapshot can have. */
static void keep_for_namesakes(const struct keeper *k, const struct fs_departure *d, struct fs_last_rights rights)
{
    const uint32_t open = S_ISDIR(rights.attr.mode) ? OPEN_DIRECTORY : OPEN_FILE;
    rights.dir = d->to == d->dir ? 0 : d->to;
    const bool is_renamed_directory = d->to && S_ISDIR(rights.attr.mode), moves = rights.dir || is_renamed_directory;
    if (!moves && !rights.acl.n && (rights.attr.mode & open) == open) return;
    if (is_renamed_directory) keep_aliases(k->fs, d->ino);
    const struct aliases dirs = aliases_of(k->fs, d->dir, 0);
    for (unsigned i = 0; i < dirs.count; i++) {
        rights.oldest = oldest_namesake(k->fs, (struct bearers){.dir = dirs.all[i], .name = d->name}, &rights);
        if (!i && moves && d->ino < k->fs->last.next_ino) rights.oldest = min_u64(rights.oldest, d->dir);
        if (fs__last_rights_apply(k->fs, &rights)) store_with_directories(k, dirs.all[i], d->name, rights);
    }
}

/* The chain of directories above a moved file must have no gap, so a directory always names its parent. */
static void keep_for_itself(const struct keeper *k, const struct fs_departure *d, struct fs_last_rights rights)
{
    struct fs_last_rights earlier;
    const uint64_t inherited = fs__heirs_oldest(k->fs, &rights.attr);
    const bool is_moved = inherited != UINT64_MAX || has_moved(k->fs, d);
    const bool exists = fs__last_rights_of(k->fs, d->ino, &earlier);
    if (!is_moved && !exists && !differs_from_past(k->fs, d->ino, &rights)) return;
    rights.oldest = min_u64(inherited, exists ? min_u64(earlier.oldest, d->ino) : d->ino);
    rights.dir = is_moved || S_ISDIR(rights.attr.mode) ? d->dir : 0;
    store_with_directories(k, d->ino, ITSELF, rights);
}

static void keep(const struct keeper *k, struct fs_departure d)
{
    struct fs_last_rights rights;
    struct buf acl = {0};
    if (!load(k, d.ino, &rights) || S_ISLNK(rights.attr.mode)) return;
    if (rights.snapshot) d.to = rights.dir; /* A record knows where the inode has gone. */
    put_bytes(&acl, rights.acl);            /* The map is about to change. */
    rights.acl = buf_slice(&acl);
    rights.snapshot = k->fs->last.id;
    keep_for_namesakes(k, &d, rights);
    if (!d.to) keep_for_itself(k, &d, rights);
    buf_free(&acl);
}

bool fs__last_rights_are_kept(const struct fs *fs, uint64_t ino)
{
    return fs->level >= LEVEL_0_14 && fs->last.id && !fs__volume_excluded(fs->map, fs_volume_of(fs, ino));
}

/* A directory goes after its entries, and then gives its own parent a record. */
void fs__last_rights_keep(struct fs *fs, struct fs_departure departure)
{
    if (fs__last_rights_are_kept(fs, departure.dir)) keep(&(struct keeper){fs, fs, UINT32_MAX, 1}, departure);
}

/* The source compares only with its own snapshots, and the standby may have older ones. An import removes directories
 * and their entries in any order. */
void fs__last_rights_keep_imported(struct fs *fs, uint32_t base, struct fs_departure departure)
{
    struct fs_snapshot snapshot;
    struct fs_view view;
    if (!fs__last_rights_are_kept(fs, departure.dir) || !fs_snapshot_get(fs, base, &snapshot)) return;
    fs_view_open(&view, fs, &snapshot, NULL);
    const struct fs past = {.map = view.map, .extended = true, .view = true};
    keep(&(struct keeper){fs, &past, base, DEPTH_MAX}, departure);
    fs_view_close(&view);
}

/* A complete record is kept, because the inode may have gone after the format switch. */
void fs__last_rights_recall(struct fs *fs, const struct saved_row *row)
{
    struct dirent entry;
    struct inode later;
    struct fs_last_rights rights;
    struct buf name = {0}, acl = {0};
    const struct keeper k = {fs, fs, 0, DEPTH_MAX};
    if (row->key.p[0] != ROW_ENTRY || !row->present || fs__dirent_decode(row->value, &entry)) return;
    if (fs__saved_inode(fs->map, entry.ino, row->id + 1, &later) && later.a.nlink) return;
    if (!load(&k, entry.ino, &rights) || S_ISLNK(rights.attr.mode)) return;
    const bool is_complete = rights.snapshot && rights.oldest <= entry.ino;
    put_bytes(&name, fs__key_tail(row->key)); /* The map is about to change. */
    put_bytes(&acl, rights.acl);
    const struct fs_departure d = {fs__key_get_id(row->key), buf_slice(&name), entry.ino, 0};
    rights.acl = buf_slice(&acl);
    rights.snapshot = row->id;
    keep_for_namesakes(&k, &d, rights);
    if (!is_complete) keep_for_itself(&k, &d, rights);
    buf_free(&name);
    buf_free(&acl);
}

/* ---- standbys ---- */

static void send_row(const struct fs *fs, const struct fs_delta *delta, struct fs_record record, struct buf *records)
{
    struct fs_last_rights rights;
    SCOPED_BUF value = {0};
    for (struct reader in = reader_of(record.value); fs__last_rights_next(&in, &rights); buf_clear(&value)) {
        if (rights.snapshot < delta->from) continue;
        if (fs__heirs_have_record(record.name, &rights) &&
            !fs__heirs_export(fs, record.ino, (uint32_t)delta->to, &rights))
            continue;
        fs__last_rights_encode(&rights, &value);
        record.value = buf_slice(&value);
        fs_record_encode(&record, records);
    }
}

void fs__last_rights_page(const struct fs *fs, struct fs_delta *delta, struct buf *records)
{
    struct key k;
    struct saved_key start;
    struct saved_row row;
    struct omap_iter it;
    const size_t before = records->n;
    const struct slice first =
        fs__key_name(&k, ROW_NAME, delta->at.ino, slice_of(delta->at.name, delta->at.name_bytes));
    omap_seek(&it, fs->map, fs__saved_key(&start, first, 0));
    for (unsigned rows = 0; fs__saved_row(&it, &row) && row.key.p[0] == ROW_NAME; omap_next(&it), rows++) {
        const struct fs_record record = {.kind = FS_RECORD_LAST_RIGHTS,
                                         .ino = fs__key_get_id(row.key),
                                         .name = fs__key_tail(row.key),
                                         .value = row.value};
        delta->at = fs_record_position(&record);
        if (rows == PAGE_ROWS || records->n - before >= PAGE_BYTES) return;
        if (record.ino < FS_DELTA_INO_END) send_row(fs, delta, record, records);
    }
    delta->at = FS_POSITION_END;
}

int fs__last_rights_import(struct fs *fs, const struct fs_record *record)
{
    struct fs_last_rights rights;
    struct reader in = reader_of(record->value);
    if (fs->level < LEVEL_0_14 || fs__name_check(record->name)) return -EINVAL;
    if (!fs__last_rights_next(&in, &rights) || !reader_done(&in) || rights.acl.n > FS_ACL_BYTES_MAX) return -EINVAL;
    if (fs->level >= LEVEL_0_15 && fs__heirs_have_record(record->name, &rights)) {
        fs__heirs_import(fs, record->ino, &rights);
        return 0;
    }
    if (fs__is_dot(record->name)) rights.oldest = min_u64(rights.oldest, fs__heirs_oldest(fs, &rights.attr));
    const uint64_t own = oldest_namesake(fs, (struct bearers){.dir = record->ino, .name = record->name}, &rights);
    rights.oldest = min_u64(rights.oldest, own);
    rights.snapshot = fs->last.id;
    if (fs__last_rights_apply(fs, &rights)) store(fs, record->ino, record->name, rights);
    if (fs__is_dot(record->name) || fs__is_dotdot(record->name)) return 0;
    if (S_ISDIR(rights.attr.mode)) keep_aliases(fs, rights.attr.ino);
    const struct aliases dirs = aliases_of(fs, record->ino, 0);
    for (unsigned i = 1; i < dirs.count; i++) {
        rights.oldest = oldest_namesake(fs, (struct bearers){.dir = dirs.all[i], .name = record->name}, &rights);
        if (fs__last_rights_apply(fs, &rights)) store(fs, dirs.all[i], record->name, rights);
    }
    return 0;
}
