/* changes.c - see changes.h. */
#include "admin/backup/changes.h"

#include <stdlib.h>

#include "kv/proto/changes.h"
#include "kv/proto/standby.h"

/* The history covers the whole cluster, so for a small tree a scan can be shorter. After FREE_PAGES, one runs along at
 * about the same cost. */
enum { FREE_PAGES = 4, OBJECTS_PER_PAGE = 256 };
/* Reading an object by its path costs about as much as scanning this many. */
enum { PICK_COST = 8, FEW_CHANGES = 256 };

static struct backup__change *change_at(const struct buf *changes, size_t i)
{
    return (struct backup__change *)changes->p + i;
}

static size_t count_of(const struct buf *changes) { return changes->n / sizeof(struct backup__change); }

void backup__changes_free(struct buf *changes)
{
    for (size_t i = 0; i < count_of(changes); i++) buf_free(&change_at(changes, i)->path);
    buf_free(changes);
}

/* ---- asking for the changes ---- */

static int take_changes(const struct buf *start, struct reader *in, struct buf *changes)
{
    for (struct fs_path_change found; kv_path_change_next(in, &found);) {
        if (start->n + found.path.n >= FS_KEY_MAX) return -ENAMETOOLONG;
        struct backup__change change = {.found = found};
        put_bytes(&change.path, found.path);
        change.found.path = (struct slice){0};
        buf_append(changes, &change, sizeof change);
    }
    return reader_done(in) ? 0 : QE_FRAME;
}

static int by_path(const void *a, const void *b)
{
    return backup__compare_paths(&((const struct backup__change *)a)->path, &((const struct backup__change *)b)->path);
}

static void sort_and_merge(struct buf *changes)
{
    size_t kept = 0;
    if (changes->n) qsort(changes->p, count_of(changes), sizeof(struct backup__change), by_path);
    for (size_t i = 0; i < count_of(changes); i++) {
        if (kept && by_path(change_at(changes, kept - 1), change_at(changes, i)) == 0)
            buf_free(&change_at(changes, i)->path);
        else
            *change_at(changes, kept++) = *change_at(changes, i);
    }
    changes->n = kept * sizeof(struct backup__change);
}

static bool scan_ends_soon(struct backup__scan *scan)
{
    for (unsigned i = 0; i < OBJECTS_PER_PAGE; i++)
        if (!backup__scan_next(scan)) return true;
    return false;
}

int backup__changes_fetch(struct backup_cmd *cmd, const struct backup__tree trees[2], struct buf *start, uint32_t flags,
                          uint64_t most, struct buf *changes)
{
    struct kv_op op = {.code = KV_SNAPSHOT_DIFF,
                       .off = trees[0].handle & ~KV_SCAN_FOLLOW,
                       .off2 = trees[1].handle & ~KV_SCAN_FOLLOW,
                       .name = buf_slice(start)};
    struct kv_reply reply = {0};
    struct backup__scan rival = {0};
    struct fs_position at = {0};
    SCOPED_BUF position = {0}, page = {0};
    int err = 0;
    for (uint64_t pages = 0; !err && reply.off < FS_PATH_PASSES; pages++) {
        buf_clear(&position);
        fs_position_encode(&at, &position);
        op.data = buf_slice(&position);
        op.mode = (uint32_t)reply.off | flags;
        err = backup__ask(cmd, &op, &reply, &page);
        struct reader in = reader_of(reply.data);
        at = fs_position_decode(&in);
        if (!err) err = reply.off > FS_PATH_PASSES ? QE_FRAME : take_changes(start, &in, changes);
        if (!err && pages == FREE_PAGES) backup__scan_open(&rival, cmd, trees[0], start);
        if (!err && (count_of(changes) > most || (rival.cmd && scan_ends_soon(&rival)))) err = -E2BIG;
    }
    if (rival.cmd) backup__scan_close(&rival);
    sort_and_merge(changes);
    return err;
}

/* ---- selecting ---- */

struct names {
    uint64_t unseen;
    bool may_be_unchanged; /* A file is reported under all its names if it has changed, but not if its directory has. */
};

static void count_name(struct omap *files, const struct fs_attr *attr, bool is_below)
{
    struct names names = {.unseen = attr->nlink};
    struct slice key = slice_of(&attr->ino, sizeof attr->ino), row;
    if (S_ISDIR(attr->mode) || attr->nlink < 2) return;
    if (omap_get(files, key, &row)) memcpy(&names, row.p, sizeof names);
    names.unseen--;
    names.may_be_unchanged |= is_below;
    omap_put(files, key, slice_of(&names, sizeof names));
}

static bool has_whole_links(struct backup_cmd *cmd, struct backup__tree tree, const struct buf *start,
                            const struct buf *changes)
{
    struct omap *files = omap_new();
    struct omap_iter it;
    bool whole = true;
    for (size_t i = 0; i < count_of(changes) && !cmd->err; i++) {
        const struct backup__change *change = change_at(changes, i);
        const struct fs_attr *attr = tree.side ? &change->found.after : &change->found.before;
        count_name(files, attr, false);
        if (!change->found.below || !S_ISDIR(attr->mode)) continue;
        struct backup__scan scan;
        SCOPED_BUF path = backup__joined(buf_slice(start), buf_slice(&change->path));
        backup__scan_open(&scan, cmd, tree, &path);
        while (backup__scan_next(&scan)) count_name(files, &scan.member.attr, true);
        backup__scan_close(&scan);
    }
    for (omap_seek(&it, files, slice_of("", 1)); it.valid && whole; omap_next(&it)) {
        struct names names;
        memcpy(&names, omap_iter_value(&it).p, sizeof names);
        whole = !names.may_be_unchanged || !names.unseen;
    }
    omap_free(files);
    return whole;
}

static void drop_unwanted(struct buf *changes, const struct backup__selector *selector)
{
    size_t kept = 0;
    for (size_t i = 0; i < count_of(changes); i++) {
        if (!selector->wants || selector->wants(selector->ctx, &change_at(changes, i)->found))
            *change_at(changes, kept++) = *change_at(changes, i);
        else
            buf_free(&change_at(changes, i)->path);
    }
    changes->n = kept * sizeof(struct backup__change);
}

/* The directories above a change are the same in both trees. */
static void add_picks(const struct buf *changes, struct buf *picks)
{
    backup__picks_add(picks, slice_str(""), (struct backup__pick){.in = {true, true}, .role = PICK_ANCESTOR});
    for (size_t i = 0; i < count_of(changes); i++) {
        const struct backup__change *change = change_at(changes, i);
        const struct slice previous = i ? buf_slice(&change_at(changes, i - 1)->path) : slice_str("");
        struct slice path = buf_slice(&change->path);
        struct backup__pick pick = {.in = {change->found.before.ino != 0, change->found.after.ino != 0},
                                    .below = change->found.below};
        backup__picks_add(picks, path, pick);
        for (pick = (struct backup__pick){.in = {true, true}, .role = PICK_PARENT}; path.n; pick.role = PICK_ANCESTOR) {
            kv_path_last(&path);
            backup__picks_add(picks, path, pick);
            if (kv_path_contains(path, previous)) break;
        }
    }
    backup__picks_sort(picks);
}

bool backup__select_changes(struct backup_cmd *cmd, struct backup__tree trees[2], struct buf *start,
                            const struct backup__selector *selector, struct buf *picks)
{
    struct buf changes = {0};
    struct backup__tree own[2] = {trees[0], trees[1]};
    const uint32_t flags = KV_DIFF_EXACT | (selector->all_volumes ? KV_DIFF_ALL_VOLUMES : 0);
    const uint64_t most = selector->any_number ? UINT64_MAX : FEW_CHANGES + cmd->snapshot->files / PICK_COST;
    if (cmd->err || cmd->offline) return false;
    for (unsigned side = 0; side < 2; side++) {
        own[side].handle &= ~KV_SCAN_FOLLOW;
        own[side].side = side;
    }
    bool selects = backup__changes_fetch(cmd, own, start, flags, most, &changes) == 0;
    if (selects) drop_unwanted(&changes, selector);
    for (unsigned side = 0; side < 2 && selects && selector->whole_links; side++)
        selects = has_whole_links(cmd, own[side], start, &changes);
    if (selects) add_picks(&changes, picks);
    for (unsigned side = 0; side < 2 && selects; side++) {
        trees[side] = own[side];
        trees[side].picks = picks;
    }
    backup__changes_free(&changes);
    return selects;
}
