/* du.c - see du.h. */
#include "fs/accounts/du.h"

#include <stdlib.h>

#include "fs/accounts/quota.h"
#include "fs/inode.h"
#include "fs/snapshots/pinned.h"

/* Costs, in rows of the current tree. */
enum { DIRECTORY_COST = 4, TABLE_COST = 2, VIEW_COST_FACTOR = 4, NAME_BYTES_PER_ROW = 64 };

enum phase { START, TREE, UNLINKED, PINNED, SURVEY, RETAINED, SUMS, DONE };

/* A directory that the walk is in. */
struct ancestor {
    uint64_t ino;
    bool is_charged; /* Some account may pay for its entries. */
    struct fs_amount amount;
    size_t name_at; /* the place in fs_du.path of its last visited entry */
};

struct fs_du {
    struct fs fs;
    struct fs_du_request request;
    enum phase phase;
    int64_t budget;
    struct buf stack;        /* of struct ancestor */
    struct buf path;         /* of the last visited entry */
    struct omap *linked;     /* the counted inodes that have several names */
    struct omap *gaps;       /* see struct fs_view */
    struct omap *sums;       /* the kind and id of an item, to its struct fs_amount */
    struct omap_iter row;    /* the next one, in the phases after TREE */
    uint64_t last_unlinked;  /* the inode that was last counted as FS_DU_UNLINKED */
    struct fs_yield *survey; /* from the phase SURVEY on */
    uint64_t last_account;   /* that was reported as FS_DU_RETAINED */
};

struct fs_du *fs_du_new(const struct fs *fs, const struct fs_du_request *request)
{
    struct fs_du *du = xmalloc(sizeof *du);
    *du = (struct fs_du){.fs = {.map = fs->map, .level = fs->level},
                         .request = *request,
                         .linked = omap_new(),
                         .gaps = omap_new(),
                         .sums = omap_new()};
    buf_reserve(&du->path, FS_NAME_MAX);
    return du;
}

void fs_du_free(struct fs_du *du)
{
    if (!du) return;
    buf_free(&du->stack);
    buf_free(&du->path);
    omap_free(du->linked);
    omap_free(du->gaps);
    omap_free(du->sums);
    fs_yield_free(du->survey);
    free(du);
}

/* ---- amounts ---- */

static struct fs_amount amount_of(const struct fs_attr *attr)
{
    return (struct fs_amount){.bytes = attr->blocks * BLOCK_BYTES, .files = 1};
}

static struct fs_amount stored_amount(struct slice value)
{
    struct fs_amount amount;
    check(value.n == sizeof amount);
    memcpy(&amount, value.p, sizeof amount);
    return amount;
}

static void add(struct fs_amount *sum, struct fs_amount amount)
{
    sum->bytes += amount.bytes;
    sum->files += amount.files;
}

static void add_to_sum(struct fs_du *du, enum fs_du_kind kind, uint64_t id, struct fs_amount amount)
{
    struct key k;
    struct slice key = fs__key_id(&k, (int)kind, id), value;
    if (omap_get(du->sums, key, &value)) add(&amount, stored_amount(value));
    omap_put(du->sums, key, slice_of(&amount, sizeof amount));
    du->budget -= TABLE_COST;
}

static void begin_phase(struct fs_du *du, enum phase phase)
{
    struct key k;
    du->phase = phase;
    if (phase == SUMS)
        omap_seek(&du->row, du->sums, fs__key_id(&k, FS_DU_USER, 0));
    else
        omap_seek(&du->row, du->fs.map, fs__key_id(&k, phase == UNLINKED ? ROW_OWED : ROW_PINNED, 0));
}

/* ---- the tree ---- */

static size_t depth_of(const struct fs_du *du) { return du->stack.n / sizeof(struct ancestor) - 1; }
static struct ancestor *current(const struct fs_du *du) { return (struct ancestor *)du->stack.p + depth_of(du); }

static void enter(struct fs_du *du, uint64_t ino)
{
    if (du->stack.n) put_u8(&du->path, '/');
    struct ancestor dir = {.ino = ino, .name_at = du->path.n};
    dir.is_charged = !fs_tag_of(du->request.ino) && (fs_accounting(&du->fs).generation || fs_volume_of(&du->fs, ino));
    buf_append(&du->stack, &dir, sizeof dir);
    du->budget -= DIRECTORY_COST;
}

static void leave(struct fs_du *du)
{
    struct fs_du_item item = {.kind = FS_DU_PATH, .id = depth_of(du), .amount = current(du)->amount};
    du->path.n = item.id ? current(du)->name_at - 1 : 0;
    du->stack.n -= sizeof(struct ancestor);
    du->budget -= DIRECTORY_COST;
    if (item.id <= du->request.depth) {
        item.name = buf_slice(&du->path);
        du->budget -= (int64_t)(item.name.n / NAME_BYTES_PER_ROW);
        du->request.emit(du->request.ctx, &item);
    }
    if (du->stack.n)
        add(&current(du)->amount, item.amount);
    else
        begin_phase(du, du->request.ino == FS_ROOT_INO ? UNLINKED : SUMS);
}

static bool is_first_name(struct fs_du *du, const struct fs_attr *attr)
{
    if (attr->nlink < 2 || S_ISDIR(attr->mode)) return true;
    struct key k;
    uint64_t known = omap_count(du->linked);
    omap_put(du->linked, fs__key_id(&k, ROW_INODE, attr->ino), (struct slice){0});
    du->budget -= TABLE_COST;
    return omap_count(du->linked) > known;
}

static void count_charges(struct fs_du *du, uint64_t ino)
{
    struct inode n;
    if (fs__inode_get(du->fs.map, ino, &n)) return;
    const struct fs_payers payers = fs__payers_of_inode(du->fs.map, &n);
    const struct fs_amount plain = amount_of(&n.a), owned = fs__owned_amount(&du->fs, &n);
    const uint64_t data = fs__charged_bytes(du->fs.map, &n);
    if (fs__is_volume_root(&n)) add_to_sum(du, FS_DU_CHARGED, n.volume, (struct fs_amount){0});
    du->budget -= (int64_t)((owned.bytes - data) / NAME_BYTES_PER_ROW);
    for (unsigned payer = 0; payer < FS_PAYERS; payer++) {
        const uint64_t id = payers.ids[payer];
        if (!id) continue;
        add_to_sum(du, FS_DU_CHARGED, id, plain);
        if (data > plain.bytes) add_to_sum(du, FS_DU_EXCESS, id, (struct fs_amount){.bytes = data - plain.bytes});
        if (payer == FS_PAYER_VOLUME) continue;
        if (owned.bytes > data) add_to_sum(du, FS_DU_XATTRS, id, (struct fs_amount){.bytes = owned.bytes - data});
        if (owned.files > 1) add_to_sum(du, FS_DU_NAMES, id, (struct fs_amount){.files = owned.files - 1});
    }
}

static void count(struct fs_du *du, const struct fs_attr *attr)
{
    du->budget--;
    if (!is_first_name(du, attr)) return;
    add(&current(du)->amount, amount_of(attr));
    if (current(du)->is_charged) count_charges(du, attr->ino);
    if (du->request.by_user) add_to_sum(du, FS_DU_USER, attr->uid, amount_of(attr));
}

static bool visit(void *ctx, struct slice name, const struct fs_attr *attr)
{
    struct fs_du *du = ctx;
    du->path.n = current(du)->name_at;
    put_bytes(&du->path, name);
    if (S_ISDIR(attr->mode)) enter(du, attr->ino);
    count(du, attr);
    return !S_ISDIR(attr->mode) && du->budget > 0;
}

static int start(struct fs_du *du, const struct fs *tree)
{
    struct fs_attr attr;
    int err = du->request.depth > FS_DU_DEPTH_MAX ? -EINVAL : fs_getattr(tree, fs_untagged(du->request.ino), &attr);
    if (err) return err;
    du->phase = TREE;
    enter(du, attr.ino);
    count(du, &attr);
    if (!S_ISDIR(attr.mode)) leave(du);
    return 0;
}

/* A view that has given up seems to have reached the end of the directory. `view` is NULL for the current tree. */
static int walk(struct fs_du *du, const struct fs *tree, const struct fs_view *view)
{
    int result = du->phase == START ? start(du, tree) : 0;
    while (result >= 0 && du->phase == TREE && du->budget > 0) {
        uint8_t after[FS_NAME_MAX];
        size_t length = du->path.n - current(du)->name_at;
        if (length > sizeof after) return -EUCLEAN;
        memcpy(after, du->path.p + current(du)->name_at, length);
        result = fs_readdir(tree, current(du)->ino, slice_of(after, length), visit, du);
        if (view && view->exhausted) break;
        if (result == 1) leave(du);
    }
    return result < 0 ? result : 0;
}

static int walk_snapshot(struct fs_du *du)
{
    struct fs_snapshot snapshot;
    struct fs_view view;
    if (!fs_snapshot_tagged(&du->fs, du->request.ino, &snapshot)) return -ESTALE;
    du->budget = du->budget / VIEW_COST_FACTOR + 1;
    fs_view_open(&view, &du->fs, &snapshot, du->gaps);
    int err = walk(du, &(struct fs){.map = view.map, .view = true}, &view);
    fs_view_close(&view);
    return err;
}

/* ---- data without a name ---- */

/* The orphan references to one file are adjacent. It is being freed if none of them belongs to a mount. */
static void count_unlinked(struct fs_du *du)
{
    struct key k;
    struct slice mount;
    struct fs_attr attr;
    uint64_t session;
    if (!du->row.valid || !fs__key_of_kind(omap_iter_key(&du->row), ROW_OWED)) return begin_phase(du, PINNED);
    uint64_t ino = fs__key_get_id(omap_iter_key(&du->row));
    bool sound = fs__key_second(omap_iter_key(&du->row), &session) && fs_getattr(&du->fs, ino, &attr) == 0;
    bool last = !fs__next_row(&du->row, ROW_OWED, ino);
    if (!sound) return;
    if (omap_get(du->fs.map, fs__key_id(&k, ROW_MOUNT, session), &mount)) {
        add_to_sum(du, FS_DU_SESSION, session, amount_of(&attr));
        du->last_unlinked = ino;
    }
    if (last) add_to_sum(du, du->last_unlinked == ino ? FS_DU_UNLINKED : FS_DU_FREEING, 0, amount_of(&attr));
}

static void count_pinned(struct fs_du *du)
{
    struct pinned_range range;
    if (fs__pinned_at(&du->row, &range)) {
        add_to_sum(du, FS_DU_BACKUPS, 0, (struct fs_amount){.bytes = range.len});
        omap_next(&du->row);
        return;
    }
    add_to_sum(du, FS_DU_SNAPSHOTS, 0, (struct fs_amount){.bytes = fs_snapshot_totals(&du->fs).retained});
    if (fs_snapshot_totals(&du->fs).retained == 0) return begin_phase(du, SUMS);
    du->survey = fs_yield_new_by_account(&du->fs);
    du->phase = SURVEY;
}

static void survey_snapshots(struct fs_du *du)
{
    if (fs_yield_step(du->survey, &du->fs)) du->phase = RETAINED;
    du->budget = 0;
}

/* A deleted volume has no name, so only the owners of its files are reported. */
static void emit_retained(struct fs_du *du)
{
    uint64_t id = du->last_account = fs_yield_next_account(du->survey, du->last_account);
    if (id == 0) return begin_phase(du, SUMS);
    buf_clear(&du->path);
    int err = fs_account_kind(id) == FS_ACCOUNT_VOLUME ? fs_volume_key(&du->fs, id, &du->path) : 0;
    if (err && err != -ENAMETOOLONG) return;
    if (err) fs_volume_alias(&du->fs, id, &du->path);
    const struct fs_du_item item = {.kind = FS_DU_RETAINED,
                                    .id = id,
                                    .amount.bytes = fs_yield_retained(du->survey, id),
                                    .name = buf_slice(&du->path)};
    du->budget -= (int64_t)(item.name.n / NAME_BYTES_PER_ROW);
    du->request.emit(du->request.ctx, &item);
}

static void emit_sum(struct fs_du *du)
{
    if (!du->row.valid) {
        du->phase = DONE;
        return;
    }
    struct slice key = omap_iter_key(&du->row);
    const struct fs_du_item item = {
        .kind = key.p[0], .id = fs__key_get_id(key), .amount = stored_amount(omap_iter_value(&du->row))};
    du->request.emit(du->request.ctx, &item);
    omap_next(&du->row);
}

int fs_du_step(struct fs_du *du, uint32_t rows)
{
    static void (*const next_row[])(struct fs_du *) = {[UNLINKED] = count_unlinked,
                                                       [PINNED] = count_pinned,
                                                       [SURVEY] = survey_snapshots,
                                                       [RETAINED] = emit_retained,
                                                       [SUMS] = emit_sum};
    check(rows > 0);
    du->budget = rows;
    if (du->phase <= TREE) return fs_tag_of(du->request.ino) ? walk_snapshot(du) : walk(du, &du->fs, NULL);
    for (; du->phase != DONE && du->budget > 0; du->budget--) next_row[du->phase](du);
    return du->phase == DONE;
}
