/* delta_paths.c - finds the paths at which two trees differ. See delta.h.
 *
 * Names have no history. An inode's name in a snapshot is either a current one or a saved entry, so the search passes
 * the saved entries first, and then the changed inodes with their current names. */
#include "fs/snapshots/delta_walk.h"
#include "fs/dirent.h"
#include "fs/snapshots/hidden.h"
#include "fs/snapshots/history.h"
#include "fs/snapshots/omitted.h"

struct search {
    const struct fs *fs;
    struct fs_path_delta *delta;
    struct fs_view from, to;
    uint64_t work;
    int err;
    uint64_t dir; /* the last directory that was located */
    bool within;  /* Both trees have it at the same path below the start. */
    uint8_t path[FS_KEY_MAX];
    size_t path_start; /* That path fills the end of the array, and each name is followed by a slash. */
};

static uint64_t child_in(const struct fs_view *view, uint64_t dir, struct slice name)
{
    return fs_child(&(struct fs){.map = view->map}, dir, name, NULL);
}

static struct fs_attr attr_in(const struct fs_view *view, uint64_t ino)
{
    struct inode n;
    return fs__inode_get(view->map, ino, &n) ? (struct fs_attr){0} : n.a;
}

static bool both_name(const struct search *s, uint64_t dir, struct slice name, uint64_t ino)
{
    return child_in(&s->from, dir, name) == ino && child_in(&s->to, dir, name) == ino;
}

static bool seek_saved_entry(const struct search *s, struct omap_iter *it, uint64_t dir, struct slice name,
                             struct saved_row *row)
{
    struct key k;
    struct saved_key saved;
    omap_seek(it, s->fs->map, fs__saved_key(&saved, fs__key_name(&k, ROW_ENTRY, dir, name), 0));
    return fs__saved_row(it, row) && row->key.p[0] == ROW_ENTRY;
}

/* An increment has to replace all files of a directory that has become a volume, so that is reported as a whole. */
static bool was_adopted(const struct search *s, uint64_t dir)
{
    return s->delta->all_volumes && fs_volume_of(&(struct fs){.map = s->to.map}, dir) == dir &&
           fs_volume_of(&(struct fs){.map = s->from.map}, dir) != dir;
}

/* ---- paths ---- */

static bool find_name(struct search *s, const struct inode *dir, struct slice *name)
{
    struct omap_iter it;
    struct saved_row row;
    struct dirent entry;
    uint64_t parent;
    bool named =
        fs__seek_rows(&it, s->fs->map, ROW_NAME, dir->a.ino) && fs__key_link_parts(omap_iter_key(&it), &parent, name);
    if (named && both_name(s, dir->parent, *name, dir->a.ino)) return true;
    seek_saved_entry(s, &it, dir->parent, (struct slice){0}, &row);
    for (; fs__saved_row(&it, &row) && fs__key_of(row.key, ROW_ENTRY, dir->parent); omap_next(&it), s->work++) {
        *name = fs__key_tail(row.key);
        if (fs__dirent_decode(row.value, &entry) == 0 && entry.ino == dir->a.ino &&
            both_name(s, dir->parent, *name, entry.ino))
            return true;
    }
    return false;
}

static bool climb(struct search *s, uint64_t ino)
{
    struct inode dir;
    struct slice name;
    for (s->path_start = sizeof s->path; !was_adopted(s, ino); ino = dir.parent) {
        if (ino == s->delta->start) return true;
        s->work += DELTA_ROW_WORK;
        if (ino == FS_ROOT_INO || fs__dir_get(s->to.map, ino, &dir) || !find_name(s, &dir, &name)) return false;
        if (name.n >= s->path_start) {
            s->err = -ENAMETOOLONG;
            return false;
        }
        s->path[--s->path_start] = '/';
        s->path_start -= name.n;
        memcpy(s->path + s->path_start, name.p, name.n);
    }
    return false;
}

static bool locate(struct search *s, uint64_t dir)
{
    if (dir != s->dir) s->within = climb(s, dir);
    s->dir = dir;
    return s->within;
}

/* The name is in the directory that was located last. */
static void report(struct search *s, struct slice name, struct fs_path_change change)
{
    struct buf path = {0};
    buf_append(&path, s->path + s->path_start, sizeof s->path - s->path_start);
    put_bytes(&path, name);
    change.path = buf_slice(&path);
    s->delta->report(s->delta->ctx, &change);
    s->work += path.n;
    buf_free(&path);
}

/* ---- objects ---- */

static bool same_xattrs(struct search *s, uint64_t ino)
{
    struct omap_iter a, b;
    bool had = fs__seek_rows(&a, s->from.map, ROW_XATTR, ino), has = fs__seek_rows(&b, s->to.map, ROW_XATTR, ino);
    for (; had && has; had = omap_next(&a), has = omap_next(&b), s->work += DELTA_ROW_WORK)
        if (!slice_eq(omap_iter_key(&a), omap_iter_key(&b)) || !slice_eq(omap_iter_value(&a), omap_iter_value(&b)))
            return false;
    return had == has;
}

/* Returns whether one tree can have files there that the other cannot show. */
static bool hides_entries(const struct search *s, uint64_t dir)
{
    const struct omap *map = s->fs->map;
    if (fs_snapshot_omits(map, s->from.id, dir) != fs_snapshot_omits(map, s->to.id, dir)) return true;
    return s->to.id == FS_DELTA_LIVE && fs__volume_excluded(s->fs->map, dir);
}

static bool is_wanted_volume(const struct search *s, uint64_t dir)
{
    if (s->delta->all_volumes) return fs_volume_of(&(struct fs){.map = s->to.map}, dir) == dir;
    return s->delta->exact && (fs_snapshot_omits(s->fs->map, s->to.id, dir) || fs__volume_excluded(s->fs->map, dir));
}

/* Returns whether the two objects differ. */
static bool compare(struct search *s, uint64_t before, uint64_t after, struct fs_path_change *out)
{
    *out = (struct fs_path_change){.before = attr_in(&s->from, before), .after = attr_in(&s->to, after)};
    const struct fs_attr *a = &out->before, *b = &out->after;
    bool replaced = a->ino != b->ino || (a->mode & S_IFMT) != (b->mode & S_IFMT);
    bool hides = hides_entries(s, after) || (S_ISDIR(b->mode) && was_adopted(s, after));
    s->work += DELTA_ROW_WORK;
    out->below = (replaced || hides) && (S_ISDIR(a->mode) || S_ISDIR(b->mode));
    if (replaced || hides) return true;
    const bool touched = a->version != b->version || a->ctime != b->ctime;
    if (!S_ISDIR(a->mode)) return touched;
    if ((s->delta->exact && (touched || a->mtime != b->mtime)) || is_wanted_volume(s, after)) return true;
    return a->mode != b->mode || a->uid != b->uid || a->gid != b->gid || a->flags != b->flags || !same_xattrs(s, after);
}

static void visit_inode(struct search *s, uint64_t ino)
{
    struct fs_path_change change;
    struct omap_iter it;
    struct slice name;
    uint64_t dir;
    if (!compare(s, ino, ino, &change)) return;
    if (ino == s->delta->start) {
        locate(s, ino);
        report(s, (struct slice){0}, change);
    }
    for (bool ok = fs__seek_rows(&it, s->fs->map, ROW_NAME, ino); ok; ok = fs__next_row(&it, ROW_NAME, ino))
        if (fs__key_link_parts(omap_iter_key(&it), &dir, &name) && both_name(s, dir, name, ino) && locate(s, dir))
            report(s, name, change);
}

/* ---- the three passes; each function returns false at the end of its pass ---- */

/* The position never has a name from outside the start, because the caller may not be allowed to see it. */
static bool visit_next_directory(struct search *s, struct fs_position *at)
{
    struct omap_iter it;
    struct saved_row row;
    struct fs_path_change change;
    struct slice last = {0};
    if (!seek_saved_entry(s, &it, at->ino, slice_of(at->name, at->name_bytes), &row)) return false;
    uint64_t dir = fs__key_get_id(row.key), oldest = min_u64(s->from.id, s->to.id);
    *at = (struct fs_position){.ino = dir + 1};
    if (hides_entries(s, dir) || !locate(s, dir)) return true;
    for (; fs__saved_row(&it, &row) && fs__key_of(row.key, ROW_ENTRY, dir); omap_next(&it), s->work++) {
        struct slice name = fs__key_tail(row.key);
        if (s->work >= DELTA_PAGE_WORK && last.n && !slice_eq(name, last)) {
            *at = fs_record_position(&(struct fs_record){.kind = FS_RECORD_ENTRY, .ino = dir, .name = name});
            break;
        }
        last = name;
        if (row.id >= oldest && compare(s, child_in(&s->from, dir, name), child_in(&s->to, dir, name), &change))
            report(s, name, change);
    }
    return true;
}

static bool visit_next_inode(struct search *s, struct fs_position *at)
{
    if (!fs__delta_next_inode(&s->from, &s->to, &at->ino, &s->work)) return true;
    if (at->ino >= min_u64(s->from.next_ino, s->to.next_ino)) return false;
    visit_inode(s, at->ino++);
    return true;
}

static bool visit_next_volume(struct search *s, struct fs_position *at)
{
    struct fs_volume volume;
    if (!fs_volume_next(s->fs, at->ino, &volume)) return false;
    at->ino = volume.id;
    if (volume.no_snapshots || hides_entries(s, volume.id) || is_wanted_volume(s, volume.id)) visit_inode(s, volume.id);
    return true;
}

int fs_path_delta_page(const struct fs *fs, struct fs_path_delta *delta)
{
    static bool (*const passes[FS_PATH_PASSES])(struct search *, struct fs_position *) = {
        visit_next_directory, visit_next_inode, visit_next_volume};
    struct search s = {.fs = fs, .delta = delta};
    if (!fs_delta_view_open(&s.from, fs, delta->from, false) || !fs_delta_view_open(&s.to, fs, delta->to, false))
        s.err = -ESTALE;
    while (!s.err && s.work < DELTA_PAGE_WORK && delta->pass < FS_PATH_PASSES) {
        if (passes[delta->pass](&s, &delta->at)) continue;
        delta->pass++;
        delta->at = (struct fs_position){0};
    }
    fs_view_close(&s.from);
    fs_view_close(&s.to);
    return s.err;
}
