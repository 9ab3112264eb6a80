/* diff.c - the differences between two snapshots.
 *
 * The cluster finds the changed paths from its history, so only added and removed directories are scanned. If it
 * cannot, for example because the start itself was replaced, both trees are scanned. */
#include <sys/stat.h>

#include "admin/backup/changes.h"

struct comparison {
    struct backup_cmd *cmd;
    struct backup__tree trees[2];
    struct buf start;
    struct slice scanned; /* the path of the current scan, below the start */
    backup_diff_fn *report;
    void *ctx;
};

/* ---- scanning ---- */

/* A directory does not count as changed because of its entries, which are reported themselves. */
static bool is_same(const struct backup__member *older, const struct backup__member *newer)
{
    const struct fs_attr *a = &older->attr, *b = &newer->attr;
    if (!S_ISDIR(a->mode)) return backup__unchanged(a, b);
    return a->mode == b->mode && a->uid == b->uid && a->gid == b->gid && a->flags == b->flags &&
           (!(a->has_xattr || b->has_xattr) || slice_eq(buf_slice(&older->xattrs), buf_slice(&newer->xattrs)));
}

static bool starts_in_omitted(const struct comparison *c)
{
    bool found = false;
    for (struct slice above = buf_slice(&c->start); c->cmd->snapshot && !found && above.n;) {
        struct backup__member dir = {0};
        kv_path_last(&above);
        found = above.n && backup__scan_top(c->cmd, c->trees[0], above, &dir) == 0 &&
                backup__tree_omits(c->cmd, c->trees[1], &dir);
        backup__member_free(&dir);
    }
    return found;
}

static void report_member(const struct comparison *c, enum backup_difference kind, const struct backup__member *member)
{
    SCOPED_BUF path = backup__joined(c->scanned, buf_slice(&member->path));
    c->report(c->ctx, kind, buf_slice(&path), &member->attr);
}

/* The files of a volume that the older tree omits count as added. */
static void compare(void *ctx, struct backup__pair *pair)
{
    const struct backup__member *older = pair->older, *newer = pair->newer;
    if (!older)
        report_member(ctx, BACKUP_ADDED, newer);
    else if (!newer)
        report_member(ctx, BACKUP_REMOVED, older);
    else if (!is_same(older, newer))
        report_member(ctx, BACKUP_CHANGED, newer);
}

/* A tree that lacks the path is not asked, because its scan would follow a renamed volume. */
static void scan_below(struct comparison *c, enum backup_difference kind, struct slice below)
{
    static const struct buf nothing;
    struct backup__tree trees[2] = {c->trees[0], c->trees[1]};
    SCOPED_BUF path = backup__joined(buf_slice(&c->start), below);
    c->scanned = below;
    if (kind != BACKUP_CHANGED) trees[kind == BACKUP_REMOVED].picks = &nothing;
    backup__scan_both(c->cmd, trees, SPARES_OLDER, &path, compare, c);
}

/* ---- using the history ---- */

static void report_change(struct comparison *c, const struct backup__change *change)
{
    const struct fs_path_change *found = &change->found;
    enum backup_difference kind = !found->before.ino  ? BACKUP_ADDED
                                  : !found->after.ino ? BACKUP_REMOVED
                                                      : BACKUP_CHANGED;
    if (found->below)
        scan_below(c, kind, buf_slice(&change->path));
    else
        c->report(c->ctx, kind, buf_slice(&change->path), found->after.ino ? &found->after : &found->before);
}

/* After an error, nothing has been reported. */
static int report_changes(struct comparison *c)
{
    struct buf changes = {0};
    int err = backup__changes_fetch(c->cmd, c->trees, &c->start, 0, UINT64_MAX, &changes);
    for (size_t at = 0; !err && !c->cmd->err && at < changes.n; at += sizeof(struct backup__change))
        report_change(c, (struct backup__change *)(changes.p + at));
    backup__changes_free(&changes);
    return err;
}

int backup_diff(struct backup_cmd *cmd, const char *dir, backup_diff_fn *report, void *ctx)
{
    struct comparison c = {.cmd = cmd, .report = report, .ctx = ctx};
    cmd->action = "compare";
    int err = backup__path_argument(cmd, dir, &c.start);
    if (!err) err = backup__tree_open(cmd, cmd->since, &c.trees[0]);
    if (!err) err = backup__tree_open(cmd, cmd->snapshot, &c.trees[1]);
    c.trees[0].optional = c.trees[1].optional = true;
    if (!err) {
        err = report_changes(&c);
        if (err && err != -ETIMEDOUT) {
            if (!starts_in_omitted(&c)) scan_below(&c, BACKUP_CHANGED, (struct slice){0});
            err = 0;
        }
    }
    if (err) backup__read_failed(cmd, err, &c.start);
    buf_free(&c.start);
    return cmd->err;
}
