/* check.c - does everything hold that must hold between the rows?
 *
 * One walk over all rows looks at each of them and at what it refers to, and gathers two lists: the inode of every
 * directory entry, and the borders of every extent's payload. Sorted, the first one gives the number of names of each
 * inode, and the second one the runs that the payload rows must be. Takes memory in proportion to the files. */
#include "fs/dirent.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "fs/data/extent.h"
#include "fs/snapshots/hidden.h"
#include "fs/snapshots/history.h"
#include "fs/snapshots/last_rights.h"
#include "fs/data/parity_mark.h"
#include "fs/data/payload.h"
#include "fs/data/remnant.h"
#include "fs/snapshots/of_volume.h"
#include "fs/snapshots/omitted.h"
#include "fs/snapshots/pinned.h"
#include "fs/accounts/quota.h"
#include "fs/varint.h"

/* At pos of the log entry, references begin (+1) or end (-1). */
struct border {
    uint64_t index, pos;
    int64_t step;
};

struct checker {
    const struct fs *fs;
    struct buf *why;
    struct counters found, stored;
    uint64_t extents, extent_rows;   /* found from inodes, and all */
    struct fs_snapshot_totals snapshots; /* found */
    struct fs_packed_sums packed;    /* found */
    uint64_t remnants;               /* found */
    struct buf named;                /* uint64_t each */
    struct buf borders;              /* struct border each */
};

__attribute__((format(printf, 2, 3))) static int wrong(struct checker *c, const char *fmt, ...)
{
    char text[256];
    va_list ap;
    va_start(ap, fmt);
    int n = vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    if (c->why && n > 0) buf_append(c->why, text, min_u64((uint64_t)n, sizeof(text) - 1));
    return -EUCLEAN;
}

#define INO(n) ((unsigned long long)(n))        /* for %llu */

/* ---- one inode --------------------------------------------------------------------------------------------------- */

static int check_entries(struct checker *c, const struct inode *n)
{
    uint64_t entries = 0, subdirs = 0;
    struct omap_iter it;
    bool ok = fs__seek_rows(&it, c->fs->map, ROW_ENTRY, n->a.ino);
    for (; ok; ok = fs__next_row(&it, ROW_ENTRY, n->a.ino)) {
        struct slice name = fs__key_tail(omap_iter_key(&it));
        struct dirent e;
        struct inode child;
        if (fs__name_check(name) != 0 || fs__is_dot(name) || fs__is_dotdot(name))
            return wrong(c, "directory %llu has an entry with an invalid name", INO(n->a.ino));
        if (fs__dirent_decode(omap_iter_value(&it), &e) != 0 || fs__dirent_inode(c->fs->map, n->a.ino, &e, &child) != 0)
            return wrong(c, "entry %.*s of directory %llu has no inode that matches it", (int)name.n,
                         (const char *)name.p, INO(n->a.ino));
        struct key k;
        struct slice none;
        if (!omap_get(c->fs->map, fs__key_link(&k, e.ino, n->a.ino, name), &none))
            return wrong(c, "inode %llu has no back reference for the name %.*s", INO(e.ino), (int)name.n, (const char *)name.p);
        buf_append(&c->named, &e.ino, sizeof(e.ino));
        entries++;
        if (fs__is_dir(&child)) subdirs++;
    }
    if (entries != n->a.size)
        return wrong(c, "directory %llu has %llu entries, not %llu", INO(n->a.ino), INO(entries), INO(n->a.size));
    if (subdirs + 2 != n->a.nlink)
        return wrong(c, "directory %llu has %llu subdirectories and link count %u", INO(n->a.ino), INO(subdirs),
                     n->a.nlink);
    return 0;
}

static int check_dir(struct checker *c, const struct inode *n)
{
    c->found.dirs++;
    if (n->a.blocks != 0) return wrong(c, "directory %llu holds blocks", INO(n->a.ino));
    if (n->a.ino == FS_ROOT_INO && n->parent != FS_ROOT_INO) return wrong(c, "the root has a parent");
    int err = check_entries(c, n);
    if (err) return err;
    return fs__is_above(c->fs->map, FS_ROOT_INO, n) == 1 ? 0 : wrong(c, "directory %llu is not below the root",
                                                                     INO(n->a.ino));
}

static void count_reference(struct checker *c, const struct extent *e, int64_t step)
{
    struct border b[2] = {{e->loc.index, e->loc.off, step}, {e->loc.index, (uint64_t)e->loc.off + fs__extent_stored(e), -step}};
    if (fs__extent_in_log(e)) buf_append(&c->borders, b, sizeof(b));
}

static void count_extent(struct checker *c, const struct extent *e)
{
    c->extents++;
    count_reference(c, e, 1);
}

static bool same_sums(struct fs_packed_sums a, struct fs_packed_sums b) { return a.plain == b.plain && a.stored == b.stored; }

/* An unlinked file can outlive its volume. */
static bool may_have_marks(const struct fs *fs, const struct inode *n)
{
    struct fs_volume volume;
    return n->volume && (fs_volume_get(fs, n->volume, &volume) ? volume.parity : n->a.nlink == 0);
}

static int check_extents(struct checker *c, const struct inode *n)
{
    struct extent_iter i;
    struct extent e;
    uint64_t blocks = 0, bytes = 0;
    struct fs_packed_sums packed = {0};
    const bool takes_marks = may_have_marks(c->fs, n);
    int got = fs__extent_first(&i, c->fs->map, n->contents, 0, &e);
    for (; got > 0; got = fs__extent_next(&i, &e)) {
        if (!e.reserved && fs__extent_end(&e) > n->a.size) return wrong(c, "file %llu has data beyond its end", INO(n->a.ino));
        if (!takes_marks && fs__extent_in_log(&e) && fs_is_marked(c->fs, e.loc))
            return wrong(c, "file %llu has data of a parity volume, but is in none", INO(n->a.ino));
        blocks += fs__blocks(e.len);
        bytes += e.len;
        fs__extent_count(&e, 1, &packed);
        if (e.reserved) c->found.reserved += e.len;
        count_extent(c, &e);
    }
    if (got < 0) return wrong(c, "file %llu has an invalid extent", INO(n->a.ino));
    if (blocks != fs__rounded_blocks(n))
        return wrong(c, "file %llu holds %llu blocks, not %llu", INO(n->a.ino), INO(blocks), INO(fs__rounded_blocks(n)));
    if (bytes > fs__allocated(n))
        return wrong(c, "file %llu holds %llu bytes, not %llu", INO(n->a.ino), INO(bytes), INO(fs__allocated(n)));
    if (packed.plain) packed.stored -= fs__repeated_bytes(c->fs->map, n->contents, 0, UINT64_MAX);
    if (!same_sums(packed, fs__packing_of(c->fs->map, n->a.ino)))
        return wrong(c, "the sums of file %llu differ from its packed extents", INO(n->a.ino));
    c->packed.plain += packed.plain;
    c->packed.stored += packed.stored;
    c->found.blocks += n->a.blocks;
    return 0;
}

static int check_nondir(struct checker *c, const struct inode *n)
{
    struct key k;
    struct slice target;
    struct omap_iter it;
    c->found.files++;
    bool owed = fs__seek_rows(&it, c->fs->map, ROW_OWED, n->a.ino);
    if (owed != (n->a.nlink == 0))
        return wrong(c, "file %llu has %u names and is %sheld as an unlinked file", INO(n->a.ino), n->a.nlink, owed ? "" : "not ");
    if (fs__is_regular(n)) return check_extents(c, n);
    if (n->a.blocks) return wrong(c, "inode %llu holds blocks", INO(n->a.ino));
    uint64_t size = 0;
    if (S_ISLNK(n->a.mode)) {
        if (!omap_get(c->fs->map, fs__key_id(&k, ROW_TARGET, n->a.ino), &target))
            return wrong(c, "symbolic link %llu has no target", INO(n->a.ino));
        size = target.n;
    }
    return size == n->a.size ? 0 : wrong(c, "inode %llu has a wrong size", INO(n->a.ino));
}

static int check_inode(struct checker *c, struct slice key)
{
    struct inode n;
    struct omap_iter it;
    uint64_t ino = fs__key_get_id(key);
    if (!fs__key_is_id(key) || fs__inode_get(c->fs->map, ino, &n) != 0) return wrong(c, "inode %llu is unreadable", INO(ino));
    if (ino >= c->found.next_ino) c->found.next_ino = ino + 1;
    if (fs__seek_rows(&it, c->fs->map, ROW_XATTR, ino) != n.a.has_xattr)
        return wrong(c, "inode %llu and its extended attributes differ", INO(ino));
    return fs__is_dir(&n) ? check_dir(c, &n) : check_nondir(c, &n);
}

/* ---- rows that belong to another one ----------------------------------------------------------------------------- */

/* The inode of a row must exist and be of the type (0: any). */
static int check_owner(struct checker *c, struct slice key, uint32_t type)
{
    struct inode n;
    uint64_t ino = fs__key_get_id(key);
    if (fs__inode_get(c->fs->map, ino, &n) != 0 || (type && (n.a.mode & S_IFMT) != type))
        return wrong(c, "a row of kind '%c' belongs to inode %llu, which is missing or has another type", key.p[0],
                     INO(ino));
    return 0;
}

/* A name that an inode knows must be the directory's, too. */
static int check_link(struct checker *c, struct slice key, struct slice value)
{
    struct dirent e;
    struct slice name;
    uint64_t ino = fs__key_get_id(key), dir;
    if (!fs__key_link_parts(key, &dir, &name) || value.n) return wrong(c, "a name of inode %llu is unreadable", INO(ino));
    if (fs__dirent_get(c->fs->map, dir, name, &e) != 0 || e.ino != ino)
        return wrong(c, "inode %llu has a name that is missing from its directory", INO(ino));
    return 0;
}

static bool has_pair(struct checker *c, int kind, uint64_t a, uint64_t b)
{
    struct key k;
    struct slice value;
    return omap_get(c->fs->map, fs__key_pair(&k, kind, a, b), &value);
}

static int check_debt(struct checker *c, struct slice key)
{
    uint64_t first = fs__key_get_id(key), second;
    if (!fs__key_second(key, &second)) return wrong(c, "a row of kind '%c' has a bad key", key.p[0]);
    bool owed = key.p[0] == ROW_OWED;
    uint64_t session = owed ? second : first, ino = owed ? first : second;
    if (!has_pair(c, owed ? ROW_OWING : ROW_OWED, second, first))
        return wrong(c, "session %llu and file %llu: one of two rows is missing", INO(session), INO(ino));
    return owed ? check_owner(c, key, S_IFREG) : 0;
}

static int check_discard(struct checker *c, struct slice key, struct slice value)
{
    struct discard range;
    struct omap_iter it;
    struct key k;
    struct extent e;
    uint64_t contents = fs__key_get_id(key);
    if (!fs__discard_decode(key, value, &range) || fs__discard_next(c->fs->map, contents, range.lo).hi != range.hi)
        return wrong(c, "a discarded range is unreadable or overlaps another");
    omap_seek(&it, c->fs->map, fs__key_pair(&k, ROW_EXTENT, contents, range.lo));
    struct slice end = fs__key_pair(&k, ROW_EXTENT, contents, range.hi);
    for (; it.valid && slice_cmp(omap_iter_key(&it), end) < 0; omap_next(&it)) {
        if (fs__extent_decode(omap_iter_key(&it), omap_iter_value(&it), &e)) return wrong(c, "a discarded extent is invalid");
        count_extent(c, &e);
    }
    return 0;
}

static int check_saved(struct checker *c, const struct omap_iter *it)
{
    struct saved_row row;
    struct extent e;
    struct fs_snapshot_totals totals = fs_snapshot_totals(c->fs);
    if (!fs__saved_row(it, &row) || row.id > totals.last_id) return wrong(c, "a saved row is unreadable");
    if (totals.count == 0 && !totals.sweeping) return wrong(c, "a saved row belongs to no snapshot");
    if (row.key.p[0] == ROW_NAME && !fs__last_rights_are_valid(row.value)) return wrong(c, "the last permissions of a file are unreadable");
    if (row.key.p[0] != ROW_EXTENT || !row.present) return 0;
    if (fs__extent_decode(row.key, row.value, &e)) return wrong(c, "a saved extent is invalid");
    count_reference(c, &e, REFERENCE_SAVED);
    return 0;
}

static int check_pinned(struct checker *c, const struct omap_iter *it)
{
    struct pinned_range r;
    if (omap_iter_key(it).n == 1) return 0;
    if (!fs__pinned_at(it, &r)) return wrong(c, "a pinned range is unreadable");
    if (!fs_pin_newest(c->fs) && !fs__pinned_sweeping(c->fs->map)) return wrong(c, "a pinned range belongs to no pin");
    struct border b[2] = {{r.loc.index, r.loc.off, 1}, {r.loc.index, (uint64_t)r.loc.off + r.len, -1}};
    buf_append(&c->borders, b, sizeof(b));
    return 0;
}

static int check_snapshots(struct checker *c)
{
    struct fs_snapshot_totals is = fs_snapshot_totals(c->fs);
    for (struct fs_snapshot s = {0}, named; fs_snapshot_next(c->fs, s.id, &s); c->snapshots.count++)
        if (!fs_snapshot_named(c->fs, s.name, &named) || named.id != s.id) return wrong(c, "snapshot %u has no name", s.id);
    for (struct fs_snapshot s = {0}, found; fs_volume_snapshot_next(c->fs, 0, s.id, &s); c->snapshots.of_volumes++) {
        if (!fs_volume_snapshot_named(c->fs, s.volume, s.name, &found) || found.id != s.id) return wrong(c, "snapshot %u has no name", s.id);
        if (!fs_volume_snapshot_at_most(c->fs, s.volume, s.id, &found) || found.id != s.id) return wrong(c, "snapshot %u has no volume", s.id);
    }
    c->snapshots.count += c->snapshots.of_volumes;
    if (is.of_volumes != c->snapshots.of_volumes) return wrong(c, "the totals miscount the snapshots of volumes");
    if (is.retained_marked != c->snapshots.retained_marked)
        return wrong(c, "the totals say that snapshots retain %llu marked bytes; there are %llu", INO(is.retained_marked),
                     INO(c->snapshots.retained_marked));
    if (is.count != c->snapshots.count || is.retained != c->snapshots.retained)
        return wrong(c, "the totals say that %u snapshots retain %llu bytes; there are %u and %llu", is.count, INO(is.retained),
                     c->snapshots.count, INO(c->snapshots.retained));
    return 0;
}

static int check_hidden(struct checker *c)
{
    struct omap_iter it;
    struct key k;
    struct inode n;
    uint64_t unowned = 0;
    omap_seek(&it, c->fs->map, fs__key_id(&k, ROW_HIDDEN, 0));
    for (; it.valid && fs__key_of_kind(omap_iter_key(&it), ROW_HIDDEN); omap_next(&it)) unowned++;
    omap_seek(&it, c->fs->map, fs__key_id(&k, ROW_INODE, 0));
    for (; unowned && it.valid && fs__key_of_kind(omap_iter_key(&it), ROW_INODE); omap_next(&it)) {
        struct slice row;
        if (fs__inode_get(c->fs->map, fs__key_get_id(omap_iter_key(&it)), &n) || !fs__is_regular(&n)) continue;
        if (!omap_get(c->fs->map, fs__key_id(&k, ROW_HIDDEN, n.contents), &row)) continue;
        if (n.a.nlink && !fs__volume_excluded(c->fs->map, n.volume))
            return wrong(c, "file %llu has a name, but it is hidden from snapshots", INO(n.a.ino));
        unowned--;
    }
    return unowned ? wrong(c, "hidden extents belong to no file") : 0;
}

static bool is_mount_row(const struct checker *c, struct slice value)
{
    struct reader r = reader_of(value);
    if (value.n == 0) return true;
    uint64_t volume = varint_get(&r);
    return reader_done(&r) && volume > FS_ROOT_INO && volume < c->stored.next_ino;
}

static int check_row(struct checker *c, struct slice key, struct slice value)
{
    struct run x;
    uint8_t kind = key.p[0];
    if (kind == ROW_OMITTED && !fs__omitted_is_valid(c->fs, key, value)) return wrong(c, "a row about omitted volumes is invalid");
    if (!memchr("Wabegilmopqx", kind, 12)) return 0;
    if (kind == ROW_COUNTERS ? key.n != 1 : !fs__key_has_id(key)) return wrong(c, "a row of kind '%c' has a bad key", kind);
    switch (kind) {
    case ROW_COUNTERS: return 0;
    case ROW_DISCARD: return check_discard(c, key, value);
    case ROW_INODE: return check_inode(c, key);
    case ROW_NAME: return check_link(c, key, value);
    case ROW_ENTRY: return check_owner(c, key, S_IFDIR);
    case ROW_EXTENT: c->extent_rows++; return 0;
    case ROW_TARGET: return fs__key_is_id(key) ? check_owner(c, key, S_IFLNK) : wrong(c, "a target has a bad key");
    case ROW_XATTR: return !fs__key_is_id(key) ? check_owner(c, key, 0) : wrong(c, "an extended attribute has no name");
    case ROW_MOUNT: return fs__key_is_id(key) && is_mount_row(c, value) ? 0 : wrong(c, "a mount session's row is unreadable");
    case ROW_PAYLOAD: return fs__run_decode(key, value, &x) == 0 ? 0 : wrong(c, "a payload row is unreadable");
    default: return check_debt(c, key);
    }
}

/* ---- what the lists say ------------------------------------------------------------------------------------------ */

static int compare_u64(const void *a, const void *b)
{
    uint64_t x = load_u64(a), y = load_u64(b);
    return (x > y) - (x < y);
}

static int check_names(struct checker *c)
{
    struct omap_iter it;
    const uint8_t kind = ROW_INODE;
    size_t total = c->named.n / sizeof(uint64_t), at = 0;
    const uint64_t *v = (const uint64_t *)(const void *)c->named.p;
    if (total) qsort(c->named.p, total, sizeof(uint64_t), compare_u64);
    bool ok = omap_seek(&it, c->fs->map, slice_of(&kind, 1));
    for (; ok && fs__key_of_kind(omap_iter_key(&it), ROW_INODE); ok = omap_next(&it)) {
        struct inode n;
        uint64_t names = 0;
        if (fs__inode_get(c->fs->map, fs__key_get_id(omap_iter_key(&it)), &n) != 0) return wrong(c, "unreadable");
        for (; at < total && v[at] == n.a.ino; at++) names++;
        uint64_t must = fs__is_dir(&n) ? n.a.ino != FS_ROOT_INO : n.a.nlink;
        if (names != must)
            return wrong(c, "inode %llu has %llu names, not %llu", INO(n.a.ino), INO(names), INO(must));
    }
    return 0;
}

static int compare_borders(const void *a, const void *b)
{
    const struct border *x = a, *y = b;
    if (x->index != y->index) return x->index < y->index ? -1 : 1;
    return (x->pos > y->pos) - (x->pos < y->pos);
}

static bool is_run_of(const struct omap_iter *it, uint64_t index, struct run *out)
{
    uint64_t found;
    return fs__run_at(it, &found, out) && found == index;
}

/* A remnant lies in a striped band, overlaps nothing, and touches referenced bytes of its range but no other remnant. */
static bool is_proper_remnant(const struct fs *fs, const struct omap_iter *it, uint64_t index, struct run run)
{
    struct omap_iter back = *it, on = *it;
    struct run before, after;
    if (run.refs != REFERENCE_STRIPE) return false;
    omap_prev(&back);
    omap_next(&on);
    const bool follows = is_run_of(&back, index, &before) && before.hi >= run.lo;
    const bool precedes = is_run_of(&on, index, &after) && after.lo <= run.hi;
    if (follows && before.hi != run.lo) return false;
    if (precedes && after.lo != run.hi) return false;
    const bool continues = follows && before.marked == run.marked, goes_on = precedes && after.marked == run.marked;
    if (goes_on && after.refs == REFERENCE_STRIPE) return false;
    return (continues || goes_on) && (!fs->is_striped || fs->is_striped(fs->map, index, run.marked));
}

static void skip_remnants(struct checker *c, struct omap_iter *it)
{
    struct run run;
    for (uint64_t index; fs__run_at(it, &index, &run) && is_proper_remnant(c->fs, it, index, run); omap_next(it))
        c->remnants += run.hi - run.lo;
}

/* The payload rows must go on with exactly this run. Only a change of the mark divides it. */
static int expect_run(struct checker *c, struct omap_iter *it, uint64_t index, const struct run *must)
{
    skip_remnants(c, it);
    for (struct run is, before = {.hi = must->lo}; before.hi < must->hi; before = is, omap_next(it)) {
        if (!is_run_of(it, index, &is) || is.lo != before.hi || is.hi > must->hi || is.refs != must->refs ||
            (before.refs && is.marked == before.marked))
            return wrong(c, "files refer %llu times to bytes [%llu, %llu) of log entry %llu; the payload rows differ",
                         INO(must->refs), INO(must->lo), INO(must->hi), INO(index));
        if (is.marked && fs__is_retained(is.refs)) c->snapshots.retained_marked += is.hi - is.lo;
    }
    if (fs__is_retained(must->refs)) c->snapshots.retained += must->hi - must->lo;
    return 0;
}

static int check_payload(struct checker *c)
{
    struct omap_iter it;
    const uint8_t kind = ROW_PAYLOAD;
    size_t n = c->borders.n / sizeof(struct border), at = 0;
    const struct border *v = (const struct border *)(const void *)c->borders.p;
    struct run run = {0};
    if (n) qsort(c->borders.p, n, sizeof(*v), compare_borders);
    omap_seek(&it, c->fs->map, slice_of(&kind, 1));
    while (at < n) {
        const struct border *from = &v[at];
        int64_t step = 0;
        for (; at < n && compare_borders(&v[at], from) == 0; at++) step += v[at].step;
        if (step == 0) continue;
        run.hi = from->pos;
        int err = run.refs ? expect_run(c, &it, from->index, &run) : 0;
        if (err) return err;
        run.refs += (uint64_t)step;
        run.lo = from->pos;
    }
    skip_remnants(c, &it);
    if (it.valid && fs__key_of_kind(omap_iter_key(&it), ROW_PAYLOAD))
        return wrong(c, "no file refers to the payload of a row of log entry %llu",
                     INO(fs__key_get_id(omap_iter_key(&it))));
    return 0;
}

static int check_counters(struct checker *c)
{
    const struct counters *is = &c->stored, *must = &c->found;
    if (is->files != must->files || is->dirs != must->dirs || is->blocks != must->blocks)
        return wrong(c, "the counters say %llu files, %llu directories, %llu blocks; there are %llu, %llu, %llu",
                     INO(is->files), INO(is->dirs), INO(is->blocks), INO(must->files), INO(must->dirs),
                     INO(must->blocks));
    if (is->reserved != must->reserved)
        return wrong(c, "the counters say %llu bytes are reserved; there are %llu", INO(is->reserved), INO(must->reserved));
    const struct fs_packed_sums sums = fs__packing_sums(c->fs->map);
    if (!same_sums(sums, c->packed) || !same_sums(sums, fs__packing_of(c->fs->map, 0)))
        return wrong(c, "the totals of packed data differ from the extents");
    if (c->remnants != fs_remnants(c->fs).bytes) return wrong(c, "the total of the remnants differs from the payload rows");
    if (is->next_ino < must->next_ino) return wrong(c, "the next inode number is in use");
    return 0;
}

static int check_rows(struct checker *c)
{
    struct omap_iter it;
    const uint8_t first = 0;
    int err = 0;
    for (bool ok = omap_seek(&it, c->fs->map, slice_of(&first, 1)); ok && !err; ok = omap_next(&it)) {
        struct slice key = omap_iter_key(&it);
        if (key.p[0] == ROW_SAVED) err = check_saved(c, &it);
        else if (key.p[0] == ROW_PINNED) err = check_pinned(c, &it);
        else err = check_row(c, key, omap_iter_value(&it));
    }
    return err;
}

int fs_check(const struct fs *fs, struct buf *why)
{
    struct checker c = {.fs = fs, .why = why};
    int err = fs__counters_get(fs->map, &c.stored) == 0 ? 0 : wrong(&c, "the counters are missing or unreadable");
    if (!err) err = check_rows(&c);
    if (!err && c.found.dirs == 0) err = wrong(&c, "there is no root");
    if (!err && c.extents != c.extent_rows) err = wrong(&c, "some extents do not belong to exactly one file");
    if (!err) err = check_names(&c);
    if (!err) err = check_payload(&c);
    if (!err) err = check_counters(&c);
    if (!err) err = check_snapshots(&c);
    if (!err) err = check_hidden(&c);
    uint64_t ino = err ? 0 : fs__account_check(fs);
    if (!err && !ino) ino = fs__names_check(fs);
    if (ino) err = wrong(&c, "inode or account %llu contradicts the accounting", INO(ino));
    buf_free(&c.named);
    buf_free(&c.borders);
    return err;
}
