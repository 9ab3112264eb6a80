/* view.c - the rows of one snapshot, presented as a read-only map. See snapshot.h and history.h.
 *
 * A search stays among the rows of one kind and inode, which is all that reading a filesystem needs.
 *
 * A view must skip *gaps*, which are long runs of newer rows. Before a copy from a snapshot, the leader finds them
 * in steps and sends them through the log, so that no replica stalls. */
#include "fs/data/extent.h"
#include "fs/dirent.h"
#include "fs/snapshots/delta_walk.h"
#include "fs/snapshots/hidden.h"
#include "fs/snapshots/history.h"
#include "fs/snapshots/omitted.h"
#include "fs/snapshots/unsent.h"

enum {
    GAP_ROWS_MIN = 16,   /* A shorter run of invisible rows is neither remembered nor counted. */
    SKIP_BUDGET = 8192,  /* rows that one view skips in longer runs */
    GAP_PREFIX_BYTES = 4 /* The key of a gap is the snapshot's id and the gap's first key. Its value is the last key. */
};

bool fs__view_omits(const struct fs_view *view, uint64_t volume)
{
    return fs_snapshot_omits(view->rows, view->id, volume) || fs__unsent_has(view->unsent, volume);
}

/* The saved entries of an omitted volume's root belong to other snapshots. */
static bool is_visible(const struct fs_view *view, struct slice key)
{
    if (!fs__history_covers(key) || fs__key_get_id(key) >= view->next_ino) return false;
    return key.p[0] != ROW_ENTRY || !fs__view_omits(view, fs__key_get_id(key));
}

/* The root of a volume without snapshots has saved entries only from the time before it became one. */
static bool has_current_rows(const struct fs_view *view, struct slice key)
{
    return !view->hides || key.p[0] != ROW_ENTRY || !fs__volume_excluded(view->rows, fs__key_get_id(key));
}

/* The other rows of such an inode are not saved, so it must be out of reach even by its number. */
static bool is_hidden_inode(const struct fs_view *view, struct slice key, struct slice value)
{
    struct inode n;
    if (!view->hides || key.p[0] != ROW_INODE || fs__inode_decode(value, fs__key_get_id(key), &n)) return false;
    if (view->volume && n.volume != view->volume) return true;
    if (n.volume != n.a.ino && fs__view_omits(view, n.volume)) return true;
    return n.a.nlink == 0 || (n.volume != n.a.ino && fs__volume_excluded(view->rows, n.volume));
}

static bool get_old_row(const struct fs_view *view, struct slice key, struct slice *value)
{
    struct saved_row saved;
    if (!is_visible(view, key)) return false;
    if (fs__saved_find(view->rows, key, view->id, &saved))
        *value = saved.value;
    else
        saved.present = has_current_rows(view, key) && omap_get(view->rows, key, value);
    return saved.present && !is_hidden_inode(view, key, *value);
}

/* ---- the snapshot of a volume lies at that volume's present path ---- */

static bool leads_to_volume(const struct fs_view *view, uint64_t ino)
{
    struct inode dir, root;
    if (ino == view->volume) return true;
    return fs__dir_get(view->rows, ino, &dir) == 0 && !dir.volume &&
           fs__dir_get(view->rows, view->volume, &root) == 0 && fs__is_above(view->rows, ino, &root) == 1;
}

static bool is_above_volume(const struct fs_view *view, struct slice key)
{
    if (!view->volume || key.p[0] == ROW_EXTENT || key.p[0] == ROW_DISCARD || !fs__history_covers(key)) return false;
    return fs__key_get_id(key) != view->volume && leads_to_volume(view, fs__key_get_id(key));
}

/* Such a directory has its current inode, and only the entry that leads to the volume. No scan finds that entry. */
static bool get_above_volume(const struct fs_view *view, struct slice key, struct slice *value)
{
    struct dirent entry;
    if (!omap_get(view->rows, key, value)) return false;
    if (key.p[0] != ROW_ENTRY) return key.p[0] == ROW_INODE;
    return fs__dirent_decode(*value, &entry) == 0 && leads_to_volume(view, entry.ino);
}

static void move_root(struct fs_view *view, struct slice key, struct slice *value)
{
    struct inode then = {0}, now;
    if (fs__inode_decode(*value, view->volume, &then) || fs__dir_get(view->rows, view->volume, &now)) return;
    if (then.parent == now.parent) return;
    if (!view->moved_root) {
        view->moved_root = omap_new();
        then.parent = now.parent;
        fs__inode_put(view->moved_root, &then);
    }
    check(omap_get(view->moved_root, key, value));
}

static bool view_get(void *ctx, struct slice key, struct slice *value)
{
    struct fs_view *view = ctx;
    if (key.n && is_above_volume(view, key)) return get_above_volume(view, key, value);
    if (!get_old_row(view, key, value)) return false;
    if (view->volume && key.p[0] == ROW_INODE && fs__key_get_id(key) == view->volume) move_root(view, key, value);
    return true;
}

/* ---- the next key that has a current or a saved row ---- */

static bool current_neighbour(const struct omap *rows, struct slice from, struct omap_direction to, struct slice *key)
{
    struct omap_iter it;
    bool found = to.forward ? omap_seek(&it, rows, from) : omap_seek_le(&it, rows, from);
    if (found && !to.inclusive && slice_eq(omap_iter_key(&it), from))
        found = to.forward ? omap_next(&it) : omap_prev(&it);
    if (found) *key = omap_iter_key(&it);
    return found;
}

static bool saved_neighbour(const struct omap *rows, struct slice from, struct omap_direction to, struct slice *key)
{
    struct saved_key k;
    struct omap_iter it;
    struct saved_row saved;
    struct slice bound = fs__saved_key(&k, from, to.forward == to.inclusive ? 0 : UINT32_MAX);
    if (to.forward)
        omap_seek(&it, rows, bound);
    else
        omap_seek_le(&it, rows, bound);
    /* Only a caller's key with a zero byte in its name can sort among the saved rows of an earlier key. */
    while (to.forward && fs__saved_row(&it, &saved) && slice_cmp(saved.key, from) < 0) omap_next(&it);
    if (!fs__saved_row(&it, &saved)) return false;
    *key = saved.key;
    return true;
}

static bool neighbour(const struct fs_view *view, struct slice from, struct omap_direction to, struct slice *key)
{
    struct slice saved;
    bool found = has_current_rows(view, from) && current_neighbour(view->rows, from, to, key);
    if (saved_neighbour(view->rows, from, to, &saved) && (!found || (slice_cmp(saved, *key) < 0) == to.forward)) {
        *key = saved;
        found = true;
    }
    return found && fs__key_of(*key, from.p[0], fs__key_get_id(from)) && key->n <= KEY_MAX;
}

/* ---- gaps ---- */

struct gap {
    struct slice first, last;
};

static struct slice gap_key(struct saved_key *k, const struct fs_view *view, struct slice first)
{
    store_u32(k->p, view->id);
    memcpy(k->p + GAP_PREFIX_BYTES, first.p, first.n);
    return slice_of(k->p, GAP_PREFIX_BYTES + first.n);
}

/* Finds the last gap that starts at or before `key`. */
static bool gap_before(const struct fs_view *view, struct slice key, struct gap *gap)
{
    struct saved_key k;
    struct omap_iter it;
    if (!view->gaps || !omap_seek_le(&it, view->gaps, gap_key(&k, view, key))) return false;
    struct slice found = omap_iter_key(&it);
    *gap = (struct gap){slice_sub(found, GAP_PREFIX_BYTES, found.n - GAP_PREFIX_BYTES), omap_iter_value(&it)};
    return load_u32(found.p) == view->id;
}

static struct slice copy_key(struct key *k, struct slice key) { return slice_of(memcpy(k->p, key.p, key.n), key.n); }

/* Replaces the gaps that the new one overlaps, so that gaps stay disjoint. */
static void remember_gap(const struct fs_view *view, struct gap gap)
{
    struct key first, last;
    struct saved_key k;
    gap = (struct gap){copy_key(&first, gap.first), copy_key(&last, gap.last)};
    for (struct gap old; gap_before(view, gap.last, &old) && slice_cmp(old.last, gap.first) >= 0;) {
        if (slice_cmp(old.first, gap.first) < 0) gap.first = copy_key(&first, old.first);
        if (slice_cmp(old.last, gap.last) > 0) gap.last = copy_key(&last, old.last);
        omap_del(view->gaps, gap_key(&k, view, old.first));
    }
    omap_put(view->gaps, gap_key(&k, view, gap.first), gap.last);
}

/* ---- searching ---- */

static bool view_step(void *ctx, struct slice from, struct omap_direction to, struct slice *key, struct slice *value)
{
    struct fs_view *view = ctx;
    struct slice start = {0};
    struct gap gap;
    uint64_t skipped = 0;
    bool found = false, jumped = false;
    if (!is_visible(view, from) || is_above_volume(view, from)) return false;
    while (!view->exhausted && neighbour(view, from, to, key)) {
        found = view_get(view, *key, value);
        if (found) break;
        if (!start.n) start = *key;
        from = *key;
        to.inclusive = false;
        if (gap_before(view, from, &gap) && slice_cmp(from, gap.last) <= 0) {
            from = to.forward ? gap.last : gap.first;
            jumped = true;
        } else if (++skipped >= GAP_ROWS_MIN && view->gaps) {
            view->exhausted = --view->budget == 0;
        }
    }
    gap = to.forward ? (struct gap){start, from} : (struct gap){from, start};
    if (view->trail && (jumped || skipped >= GAP_ROWS_MIN)) {
        put_slice16(view->trail, gap.first);
        put_slice16(view->trail, gap.last);
    }
    if (skipped >= GAP_ROWS_MIN && view->gaps) remember_gap(view, gap);
    return found;
}

void fs_view_open(struct fs_view *view, const struct fs *fs, const struct fs_snapshot *snapshot, struct omap *gaps)
{
    *view = (struct fs_view){.rows = fs->map,
                             .gaps = gaps,
                             .id = snapshot->id,
                             .budget = SKIP_BUDGET,
                             .next_ino = snapshot->next_ino,
                             .volume = snapshot->volume,
                             .hides = fs->level >= LEVEL_0_4 || snapshot->volume};
    view->map = omap_new_view(&(struct omap_source){.ctx = view, .get = view_get, .step = view_step});
}

void fs_view_close(struct fs_view *view)
{
    omap_free(view->map);
    omap_free(view->moved_root);
    view->map = view->moved_root = NULL;
}

void fs_view_unbound(struct fs_view *view) { view->budget = UINT64_MAX; }

/* ---- passing gaps to other replicas ---- */

bool fs_copy_gaps_find(const struct fs *fs, uint64_t ino, uint64_t off, uint64_t len, struct buf *out)
{
    struct fs_snapshot snapshot;
    struct fs_view view;
    struct inode source;
    uint64_t reach;
    if (!fs_snapshot_tagged(fs, ino, &snapshot)) return true;
    fs_view_open(&view, fs, &snapshot, fs->local.gaps);
    view.trail = out;
    put_u32(out, snapshot.id);
    size_t empty = out->n;
    if (fs__regular_get(view.map, fs_untagged(ino), &source) == 0 && off < source.a.size)
        fs__extent_reach(view.map, source.contents, off, off + min_u64(len, source.a.size - off), FS_VIEW_EXTENTS,
                         &reach);
    fs_view_close(&view);
    if (out->n == empty) out->n -= sizeof snapshot.id;
    return !view.exhausted;
}

static bool is_well_formed(struct gap gap)
{
    return fs__history_covers(gap.first) && fs__history_covers(gap.last) && slice_cmp(gap.first, gap.last) <= 0 &&
           fs__key_of(gap.last, gap.first.p[0], fs__key_get_id(gap.first));
}

void fs_copy_gaps_add(struct fs *fs, struct slice gaps)
{
    struct fs_snapshot snapshot;
    struct reader in = reader_of(gaps);
    if (!fs->local.gaps || !fs_snapshot_get(fs, get_u32(&in), &snapshot)) return;
    while (reader_left(&in) && !in.bad) {
        struct gap gap = {.first = get_slice16(&in)};
        gap.last = get_slice16(&in);
        if (!in.bad && is_well_formed(gap))
            remember_gap(&(struct fs_view){.gaps = fs->local.gaps, .id = snapshot.id}, gap);
    }
}
