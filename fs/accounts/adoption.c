/* adoption.c - see adoption.h. A walk is depth first, and needs no stack, because a directory knows its parent and
 * name. */
#include "fs/accounts/adoption.h"

#include "base/codec.h"
#include "base/scoped.h"
#include "fs/accounts/adoption_row.h"
#include "fs/accounts/quota.h"
#include "fs/data/extent.h"
#include "fs/data/parity_mark.h"
#include "fs/data/payload.h"
#include "fs/dirent.h"
#include "fs/snapshots/omitted.h"
#include "fs/snapshots/unsent.h"

enum { CHECK_ROWS = 4096, MOVE_ROWS = 1024, XATTR_BYTES_PER_ROW = 64, ROWS_PER_EXTENT = 4 };

#define ADVICE "it is still becoming a volume, which finishes by itself"

/* ---- walking ---- */

struct walk {
    const struct fs *fs;
    struct fs_survey *at;
    uint64_t work;
};

static void stand_at(struct fs_survey *at, uint64_t dir, struct slice name)
{
    check(name.n <= FS_NAME_MAX);
    at->dir = dir;
    at->name_bytes = (uint8_t)name.n;
    if (name.n) memcpy(at->name, name.p, name.n);
}

static bool name_at(const struct omap_iter *it, uint64_t *dir, struct slice *name)
{
    return fs__key_link_parts(omap_iter_key(it), dir, name) && name->n <= FS_NAME_MAX;
}

static int go_up(struct walk *w)
{
    struct omap_iter it;
    struct slice name;
    uint64_t parent;
    w->at->has_ended = w->at->dir == w->at->root;
    if (w->at->has_ended) return 0;
    if (!fs__seek_rows(&it, w->fs->map, ROW_NAME, w->at->dir) || !name_at(&it, &parent, &name)) return -ESTALE;
    stand_at(w->at, parent, name);
    return 0;
}

/* Returns 1 if it has passed the inode *n, and 0 if it has only left a directory. */
static int advance(struct walk *w, struct inode *n)
{
    struct key k;
    struct omap_iter it;
    struct dirent entry;
    struct fs_survey *at = w->at;
    w->work++;
    if (!at->dir) {
        stand_at(at, at->root, (struct slice){0});
        return fs__dir_get(w->fs->map, at->root, n) ? -ESTALE : 1;
    }
    const struct slice last = fs__key_name(&k, ROW_ENTRY, at->dir, slice_of(at->name, at->name_bytes));
    if (omap_seek(&it, w->fs->map, last) && slice_eq(omap_iter_key(&it), last)) omap_next(&it);
    if (!it.valid || !fs__key_of(omap_iter_key(&it), ROW_ENTRY, at->dir)) return go_up(w);
    const struct slice name = fs__key_tail(omap_iter_key(&it));
    if (name.n > FS_NAME_MAX || fs__dirent_decode(omap_iter_value(&it), &entry) ||
        fs__dirent_inode(w->fs->map, at->dir, &entry, n))
        return -EUCLEAN;
    stand_at(at, fs__is_dir(n) ? n->a.ino : at->dir, fs__is_dir(n) ? (struct slice){0} : name);
    return 1;
}

static bool is_in_tree(struct walk *w, uint64_t dir)
{
    for (struct inode n; dir != w->at->root; dir = n.parent, w->work++)
        if (dir == FS_ROOT_INO || fs__dir_get(w->fs->map, dir, &n)) return false;
    return true;
}

static bool name_is_in_tree(struct walk *w, const struct omap_iter *it)
{
    struct slice name;
    uint64_t dir;
    return name_at(it, &dir, &name) && (dir == w->at->dir || is_in_tree(w, dir));
}

/* Each name of a file vouches for the first and for the next of its names. If the first is in the tree and some other
 * is not, then one in the tree precedes one outside. */
static bool has_outer_link(struct walk *w, const struct inode *n, bool *is_first)
{
    struct key k;
    struct omap_iter it;
    const struct slice own = fs__key_link(&k, n->a.ino, w->at->dir, slice_of(w->at->name, w->at->name_bytes));
    if (!fs__seek_rows(&it, w->fs->map, ROW_NAME, n->a.ino) || !name_is_in_tree(w, &it)) return true;
    *is_first = slice_eq(omap_iter_key(&it), own);
    omap_seek(&it, w->fs->map, own);
    return fs__next_row(&it, ROW_NAME, n->a.ino) && !name_is_in_tree(w, &it);
}

static void examine(struct walk *w, const struct inode *n)
{
    struct fs_survey *at = w->at;
    bool is_first = true;
    if (n->volume != (at->is_volume ? at->root : 0))
        at->obstacle = FS_INNER_VOLUME;
    else if (fs__has_further_names(n) && has_outer_link(w, n, &is_first))
        at->obstacle = FS_OUTER_LINK;
    if (at->obstacle) at->culprit = n->a.ino;
    at->has_ended = at->obstacle;
    if (!is_first || n->a.ino == at->root) return;
    at->used.bytes += fs__charged_bytes(w->fs->map, n);
    at->used.files++;
    if (at->counts_data && fs__is_regular(n)) at->file = n->a.ino;
}

static void count_extent(struct walk *w)
{
    struct fs_survey *at = w->at;
    struct inode n;
    struct extent_iter it;
    struct extent e;
    w->work += ROWS_PER_EXTENT;
    if (fs__regular_get(w->fs->map, at->file, &n) || fs__extent_first(&it, w->fs->map, n.contents, at->off, &e) <= 0) {
        at->file = at->off = 0;
        return;
    }
    at->off = fs__extent_end(&e);
    if (!fs__extent_in_log(&e) || fs_is_marked(w->fs, e.loc)) return;
    if (fs__payload_may_mark(w->fs, e.loc, fs__extent_stored(&e)))
        at->markable_bytes += fs__extent_stored(&e);
    else
        at->left_bytes += e.len;
}

/* `is_cached` may be NULL. */
static int check_page(struct walk *w, fs_is_cached_fn *is_cached, void *ctx)
{
    while (!w->at->has_ended && w->work < CHECK_ROWS) {
        if (w->at->file) {
            count_extent(w);
            continue;
        }
        const struct fs_survey before = *w->at;
        struct inode n;
        const int got = advance(w, &n);
        if (got < 0) return got;
        if (got && is_cached && is_cached(ctx, n.a.ino)) {
            *w->at = before;
            break;
        }
        if (got) examine(w, &n);
    }
    return 0;
}

/* ---- surveys ---- */

static void code_survey(struct codec c, struct fs_survey *s)
{
    code_u64(c, s->root);
    code_u8(c, s->is_volume);
    code_u8(c, s->counts_data);
    code_u64(c, s->dir);
    code_u8(c, s->name_bytes);
    code_array(c, s->name);
    code_u8(c, s->has_ended);
    code_at_most(c, s->obstacle, FS_OUTER_LINK);
    code_u64(c, s->culprit);
    code_u64(c, s->used.bytes);
    code_u64(c, s->used.files);
    code_u64(c, s->file);
    code_u64(c, s->off);
    code_u64(c, s->markable_bytes);
    code_u64(c, s->left_bytes);
}

void fs_survey_encode(const struct fs_survey *survey, struct buf *out) { ENCODE(code_survey, survey, out); }
bool fs_survey_decode(struct reader *in, struct fs_survey *out) { return DECODE_NEXT(code_survey, out, in); }

int fs_survey_page(const struct fs *fs, struct fs_survey *survey)
{
    struct walk w = {fs, survey, 0};
    if (survey->dir && !is_in_tree(&w, survey->dir)) return -ESTALE;
    w.work = 0;
    return check_page(&w, NULL, NULL);
}

/* ---- the state of an adoption ---- */

struct adoption {
    bool moves;
    struct fs_survey at;
    struct fs_volume_settings settings;
};

static bool load(const struct fs *fs, struct adoption *out)
{
    struct key k;
    struct slice row;
    if (fs->level < LEVEL_0_15 || !omap_get(fs->map, fs__adoption_key(&k), &row)) return false;
    struct reader in = reader_of(row);
    out->moves = get_u8(&in);
    return fs_survey_decode(&in, &out->at) && fs_volume_settings_decode(get_slice16(&in), &out->settings);
}

static void save(struct fs *fs, const struct adoption *a)
{
    struct key k;
    SCOPED_BUF row = {0};
    SCOPED_BUF settings = {0};
    put_u8(&row, a->moves);
    fs_survey_encode(&a->at, &row);
    fs_volume_settings_encode(&a->settings, &settings);
    put_slice16(&row, buf_slice(&settings));
    omap_put(fs->map, fs__adoption_key(&k), buf_slice(&row));
}

static bool is_valid(const struct fs_volume_settings *s)
{
    return !(s->account.given & ~(uint32_t)FS_LIMITS_OF_VOLUMES) && !s->volume.unfinished &&
           max_u64(s->account.retained, max_u64(s->volume.limit.bytes, s->volume.limit.files)) <= FS_SIZE_MAX;
}

int fs_adoption_refusal(const struct fs *fs, uint64_t dir)
{
    struct inode root;
    const int err = fs__dir_get(fs->map, dir, &root);
    if (err) return err;
    if (root.volume) return fs__is_volume_root(&root) ? -EEXIST : -EXDEV;
    return fs__has_too_many_volumes(fs) ? -EMLINK : 0;
}

/* Older snapshots have the files, so a volume without snapshots cannot get them. */
int fs_adoption_begin(struct fs *fs, const struct fs_volume_settings *settings)
{
    const uint64_t id = settings->volume.id, running = fs_adoption_root(fs);
    check(fs->level >= LEVEL_0_15);
    if (running) return running == id ? -EALREADY : -EBUSY;
    const int err = id == FS_ROOT_INO || !is_valid(settings) ? -EINVAL : fs_adoption_refusal(fs, id);
    if (err) return err;
    if (settings->volume.no_snapshots) return -ENOTEMPTY;
    save(fs, &(struct adoption){.at.root = id, .settings = *settings});
    return 0;
}

/* A file is covered by its first name. If it has another in the tree, the first walk fails. */
bool fs_adoption_covers(const struct fs *fs, uint64_t ino)
{
    struct adoption a;
    struct inode n;
    struct omap_iter it;
    if (!load(fs, &a) || fs__inode_get(fs->map, ino, &n)) return false;
    if (n.volume || ino == a.at.root) return n.volume == a.at.root || ino == a.at.root;
    struct walk w = {fs, &(struct fs_survey){.root = a.at.root}, 0};
    return fs__seek_rows(&it, fs->map, ROW_NAME, ino) && name_is_in_tree(&w, &it);
}

/* ---- steps ---- */

bool fs_adoption_waits(const struct fs *fs, fs_is_cached_fn *is_cached, void *ctx)
{
    struct adoption a;
    struct inode n;
    if (!load(fs, &a) || a.moves) return false;
    struct walk w = {fs, &a.at, 0};
    if (advance(&w, &n) <= 0 || !is_cached(ctx, n.a.ino)) return false;
    for (int got; !a.at.has_ended && w.work < CHECK_ROWS && (got = advance(&w, &n)) >= 0;)
        if (got) is_cached(ctx, n.a.ino);
    return true;
}

static void make_volume(struct fs *fs, struct adoption *a, int64_t now)
{
    struct inode root;
    check(fs__dir_get(fs->map, a->at.root, &root) == 0);
    fs__volume_put(fs->map, &(struct fs_volume){.id = a->at.root, .unfinished = true});
    fs_volume_advise(fs, a->at.root, slice_str(ADVICE));
    root.implicit = false;
    fs__touch_attr(&root, now);
    fs__inode_join(fs, &root, a->at.root);
    a->moves = true;
    a->at = (struct fs_survey){.root = a->at.root};
}

/* The first walk has found every row readable, and no name has changed since. */
static void move_page(struct fs *fs, struct fs_survey *at)
{
    for (struct walk w = {fs, at, 0}; !at->has_ended && w.work < MOVE_ROWS;) {
        struct inode n;
        const int got = advance(&w, &n);
        at->has_ended |= got < 0;
        if (got <= 0 || n.volume) continue;
        if (n.a.has_xattr) w.work += fs_xattr_bytes(fs, n.a.ino) / XATTR_BYTES_PER_ROW;
        fs__inode_join(fs, &n, at->root);
    }
}

static void finish(struct fs *fs, const struct fs_volume_settings *settings)
{
    struct key k;
    struct fs_volume volume;
    struct counters counters;
    uint8_t border[sizeof counters.next_ino];
    check(fs_volume_get(fs, settings->volume.id, &volume));
    volume.limit = settings->volume.limit;
    fs_volume_take_options(&volume, fs_volume_options(&settings->volume));
    fs__volume_put(fs->map, &volume);
    fs_volume_advise(fs, volume.id, (struct slice){0});
    fs__unsent_note(fs, volume.id);
    check(fs_account_set(fs, volume.id, 0, &settings->account) == 0);
    check(fs_volume_set_unscheduled(fs, volume.id, settings->unscheduled) == 0);
    if (volume.parity) fs__marks_begin(fs);
    fs__counters_get(fs->map, &counters);
    store_u64(border, counters.next_ino);
    omap_put(fs->map, fs__adoption_border_key(&k, volume.id), slice_of(border, sizeof border));
}

uint64_t fs_adoption_step(struct fs *fs, int64_t now, fs_is_cached_fn *is_cached, void *ctx)
{
    struct key k;
    struct adoption a;
    bool fails = false;
    if (!load(fs, &a)) return 0;
    if (a.moves) {
        move_page(fs, &a.at);
    } else {
        fails = check_page(&(struct walk){fs, &a.at, 0}, is_cached, ctx) || a.at.obstacle ||
                (a.at.has_ended && fs__has_too_many_volumes(fs));
        if (!fails && a.at.has_ended) make_volume(fs, &a, now);
    }
    if (!fails && !a.at.has_ended) return save(fs, &a), 0;
    omap_del(fs->map, fs__adoption_key(&k));
    if (fails) return 0;
    finish(fs, &a.settings);
    return a.at.root;
}
