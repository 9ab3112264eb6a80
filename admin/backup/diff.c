/* diff.c - the differences between two snapshots. */
#include "admin/backup/scan.h"

struct comparison {
    backup_diff_fn *report;
    void *ctx;
};

/* A directory does not count as changed because of its entries, which are reported themselves. */
static bool is_same(const struct backup__member *older, const struct backup__member *newer)
{
    const struct fs_attr *a = &older->attr, *b = &newer->attr;
    if (!S_ISDIR(a->mode)) return backup__unchanged(a, b);
    return a->mode == b->mode && a->uid == b->uid && a->gid == b->gid && a->flags == b->flags &&
           (!(a->has_xattr || b->has_xattr) || slice_eq(buf_slice(&older->xattrs), buf_slice(&newer->xattrs)));
}

static void compare(void *ctx, struct backup__member *older, struct backup__member *newer)
{
    const struct comparison *c = ctx;
    if (!older)
        c->report(c->ctx, BACKUP_ADDED, buf_slice(&newer->path), &newer->attr);
    else if (!newer)
        c->report(c->ctx, BACKUP_REMOVED, buf_slice(&older->path), &older->attr);
    else if (!is_same(older, newer))
        c->report(c->ctx, BACKUP_CHANGED, buf_slice(&newer->path), &newer->attr);
}

int backup_diff(struct backup_job *job, const char *dir, backup_diff_fn *report, void *ctx)
{
    struct backup__tree trees[2];
    struct buf path = {0};
    job->action = "compare";
    int err = backup__path_argument(job, dir, &path);
    if (!err) err = backup__tree_open(job, job->since, &trees[0]);
    if (!err) err = backup__tree_open(job, job->snapshot, &trees[1]);
    if (!err && !job->snapshot) trees[1].handle |= KV_SCAN_ANY_TYPE;
    trees[0].optional = trees[1].optional = true;
    if (err)
        backup__read_failed(job, err, &path);
    else
        backup__scan_both(job, trees, &path, compare, &(struct comparison){report, ctx});
    buf_free(&path);
    return job->err;
}
