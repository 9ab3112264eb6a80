/* plan.c - see plan.h. */
#include "admin/backup/undelete/plan.h"

#include <stdlib.h>

#include "admin/backup/changes.h"
#include "admin/backup/contents.h"
#include "admin/backup/undelete/copied_volumes.h"
#include "admin/backup/volume_fit.h"
#include "fs/accounts/account.h"
#include "kv/proto/kept.h"

#define BLOCK_BYTES 512u

/* A directory of the current tree. */
struct ancestor {
    uint64_t ino;
    uint8_t flags;
    size_t path_length;
    bool is_volume;
};

struct planner {
    struct backup_cmd *cmd;
    struct backup__plan *plan;
    struct buf *top;
    uint64_t tags[2];
    backup_diff_fn *report;
    void *ctx;
    struct buf steps;
    struct buf stack;    /* struct ancestor */
    struct buf path;     /* of the last of them */
    struct omap *kept;   /* the current inodes in plan->links */
    struct omap *marked; /* the current inodes of which a mount keeps pages */
    struct buf obstacle; /* the path of the first one */
    const char *remedy;
    bool knows_top_side;
    uint64_t top_side; /* the volume that contains the top, or 0 */
};

static struct slice key_of(const struct fs_attr *attr) { return slice_of(&attr->ino, sizeof attr->ino); }

static bool is_marked(const struct planner *p, const struct fs_attr *file)
{
    return omap_get(p->marked, key_of(file), &(struct slice){0});
}

/* ---- comparing two objects ---- */

/* Returns false at the end. */
static bool next_xattr(const struct backup__member *member, struct reader *in, struct slice *name, struct slice *value)
{
    while (reader_left(in)) {
        *name = get_slice32(in);
        *value = get_slice32(in);
        if (!backup__member_is_mark(member, *name) && !backup__xattr_is_label(*name)) return true;
    }
    return false;
}

/* Both lists are sorted. Appends the names that only `present` has. */
static bool same_xattrs(const struct backup__member *wanted, const struct backup__member *present, struct buf *surplus)
{
    struct reader ours = reader_of(buf_slice(&wanted->xattrs)), theirs = reader_of(buf_slice(&present->xattrs));
    struct slice name = {0}, value = {0}, their_name = {0}, their_value = {0};
    bool same = true, more = next_xattr(wanted, &ours, &name, &value);
    while (next_xattr(present, &theirs, &their_name, &their_value)) {
        for (; more && slice_cmp(name, their_name) < 0; same = false) more = next_xattr(wanted, &ours, &name, &value);
        bool in_both = more && slice_eq(name, their_name);
        same = same && in_both && slice_eq(value, their_value);
        if (in_both)
            more = next_xattr(wanted, &ours, &name, &value);
        else
            put_slice32(surplus, their_name);
    }
    return same && !more;
}

static bool same_attributes(const struct fs_attr *a, const struct fs_attr *b)
{
    return a->mode == b->mode && a->uid == b->uid && a->gid == b->gid && a->flags == b->flags &&
           (S_ISDIR(a->mode) || a->mtime == b->mtime);
}

/* Equal sizes and times prove nothing, because programs set times. They only select the files to compare. */
static bool same_contents(struct planner *p, const struct backup__member *wanted, const struct backup__member *present)
{
    const struct fs_attr *a = &wanted->attr, *b = &present->attr;
    if (!S_ISREG(a->mode)) return a->rdev == b->rdev && slice_eq(buf_slice(&wanted->link), buf_slice(&present->link));
    if (is_marked(p, b)) return false;
    if (a->ino == b->ino && a->version == b->version) return true;
    return a->mtime == b->mtime && backup__same_contents(p->cmd, wanted, present, p->tags);
}

/* Returns the volume that contains a name of the current tree, or 0. */
static uint64_t side_of(struct planner *p, const struct fs_attr *present)
{
    struct fs_volume_settings found;
    const struct ancestor *dirs = (const struct ancestor *)p->stack.p;
    for (size_t i = 0; i < p->stack.n / sizeof *dirs; i++)
        if (dirs[i].is_volume) return dirs[i].ino;
    if (!p->knows_top_side && backup__settings_of(p->cmd, present->ino, &found)) p->top_side = found.volume.id;
    p->knows_top_side = true;
    return p->top_side;
}

/* Names share an inode afterwards exactly if they did in the snapshot, unless the border of a volume now divides them.
 */
static bool may_keep_inode(struct planner *p, const struct backup__member *wanted, const struct backup__member *present)
{
    const struct fs_attr *a = &wanted->attr, *b = &present->attr;
    struct slice kept;
    if ((a->mode & S_IFMT) != (b->mode & S_IFMT)) return false;
    if (S_ISDIR(a->mode)) return true;
    const struct backup__link_key link = {a->ino, a->nlink > 1 ? side_of(p, b) : 0};
    if (omap_get(p->plan->links, slice_of(&link, sizeof link), &kept)) return slice_eq(kept, key_of(b));
    if (omap_get(p->kept, key_of(b), &kept) || !same_contents(p, wanted, present)) return false;
    if (a->nlink > 1) omap_put(p->plan->links, slice_of(&link, sizeof link), key_of(b));
    if (b->nlink > 1) omap_put(p->kept, key_of(b), slice_str(""));
    return true;
}

/* ---- steps ---- */

static void note_obstacle(struct planner *p, struct slice path, const char *remedy)
{
    if (p->remedy) return;
    p->remedy = remedy;
    backup__put_absolute(&p->obstacle, buf_slice(p->top), path);
}

static const struct ancestor *parent_of(const struct planner *p)
{
    return p->stack.n ? (const struct ancestor *)(p->stack.p + p->stack.n) - 1 : NULL;
}

/* `present` is NULL for ACTION_ADD. The step takes over `surplus`. */
static void add_step(struct planner *p, enum backup__action action, const struct buf *path,
                     const struct backup__member *present, struct buf surplus)
{
    static const char protected[] = "is immutable or append-only; run `chattr -ia` on it first";
    const struct ancestor *parent = parent_of(p);
    struct backup__step step = {.action = action,
                                .parent = parent ? parent->ino : 0,
                                .ino = present ? present->attr.ino : 0,
                                .version = present ? present->attr.version : 0,
                                .uid = present ? present->attr.uid : 0,
                                .gid = present ? present->attr.gid : 0,
                                .is_directory = present && S_ISDIR(present->attr.mode),
                                .has_kept_pages = present && is_marked(p, &present->attr),
                                .surplus_xattrs = surplus};
    put_bytes(&step.path, buf_slice(path));
    buf_append(&p->steps, &step, sizeof step);
    if (action == ACTION_SKIP) return;
    if (action == ACTION_REMOVE && backup__member_is_volume(present))
        note_obstacle(p, buf_slice(path), "is a volume that the snapshot lacks; move it elsewhere or delete it first");
    if (present && present->attr.flags & FS_FLAGS_PROTECTING) note_obstacle(p, buf_slice(path), protected);
    if (action != ACTION_ATTRIBUTES && parent && parent->flags & FS_FLAGS_PROTECTING)
        note_obstacle(p, buf_slice(&p->path), protected);
}

/* Each name of a file stands for an equal share of its bytes. */
static void count_turnover(struct omap *owners, const struct backup__member *member, bool added)
{
    const struct fs_attr *attr = &member->attr;
    const uint64_t accounts[] = {fs_user(attr->uid), fs_group(attr->gid)};
    uint64_t bytes = attr->blocks * BLOCK_BYTES;
    for (struct reader in = reader_of(buf_slice(&member->xattrs)); reader_left(&in);) bytes += get_slice32(&in).n;
    for (size_t i = 0; i < sizeof accounts / sizeof *accounts; i++) {
        struct backup__turnover sum = {0};
        struct fs_amount *side = added ? &sum.added : &sum.freed;
        struct slice key = slice_of(&accounts[i], sizeof *accounts), stored;
        if (omap_get(owners, key, &stored)) memcpy(&sum, stored.p, sizeof sum);
        uint64_t names = S_ISDIR(attr->mode) ? 1 : max_u64(attr->nlink, 1);
        side->bytes += (added ? bytes : bytes + names - 1) / names;
        side->files++;
        omap_put(owners, key, slice_of(&sum, sizeof sum));
    }
}

/* Returns whether the path needs a change. */
static bool plan_path(struct planner *p, const struct backup__member *wanted, const struct backup__member *present)
{
    struct buf surplus = {0};
    if (wanted && present && may_keep_inode(p, wanted, present)) {
        if (same_xattrs(wanted, present, &surplus) && same_attributes(&wanted->attr, &present->attr)) return false;
        add_step(p, ACTION_ATTRIBUTES, &wanted->path, present, surplus);
        return true;
    }
    bool replaces = wanted && present && S_ISREG(wanted->attr.mode) && S_ISREG(present->attr.mode);
    if (present) add_step(p, replaces ? ACTION_REPLACE : ACTION_REMOVE, &present->path, present, surplus);
    if (wanted && !replaces) add_step(p, ACTION_ADD, &wanted->path, NULL, surplus);
    if (present) count_turnover(p->plan->owners, present, false);
    if (wanted) {
        count_turnover(p->plan->owners, wanted, true);
        p->plan->needed.bytes += wanted->attr.blocks * BLOCK_BYTES;
        p->plan->needed.files++;
        backup__note_copied(p->cmd, &wanted->attr, slice_of(wanted->path.p, wanted->picked));
    }
    return true;
}

static void skip_volume(struct planner *p, const struct backup__member *present, bool unscheduled)
{
    check(present);
    add_step(p, ACTION_SKIP, &present->path, present, (struct buf){0});
    if (present->path.n == 0)
        note_obstacle(p, buf_slice(&present->path),
                      unscheduled ? "is a volume that " BACKUP_OMITTED_ADVICE
                                  : "is a volume that snapshots leave out; restore it from a backup");
}

static void visit(void *ctx, struct backup__pair *pair)
{
    const struct backup__member *wanted = pair->older, *present = pair->newer;
    struct planner *p = ctx;
    check(wanted || present);
    const struct backup__member *shown = wanted ? wanted : present;
    while (p->stack.n && !kv_path_contains(buf_slice(&p->path), buf_slice(&shown->path))) {
        p->stack.n -= sizeof(struct ancestor);
        p->path.n = p->stack.n ? parent_of(p)->path_length : 0;
    }
    if (present && S_ISREG(present->attr.mode)) put_u64(&p->plan->files, present->attr.ino);
    if (wanted && present && S_ISDIR(wanted->attr.mode) && S_ISDIR(present->attr.mode) &&
        (backup__member_is_excluded(wanted) || backup__member_is_excluded(present) || pair->skips_newer)) {
        skip_volume(p, present, backup__member_is_unscheduled(wanted) || pair->skips_newer);
        pair->skips_older = pair->skips_newer = true;
        return;
    }
    pair->skips_newer = false;
    if (shown->role == PICK_CHANGE && plan_path(p, wanted, present)) {
        enum backup_difference kind = !present ? BACKUP_ADDED : wanted ? BACKUP_CHANGED : BACKUP_REMOVED;
        p->plan->changes++;
        if (p->report) p->report(p->ctx, kind, buf_slice(&shown->path), &shown->attr);
    }
    if (wanted && backup__member_is_volume(wanted) && !(present && backup__member_is_volume(present)))
        put_slice32(&p->plan->revived, buf_slice(&wanted->path));
    if (!present || !S_ISDIR(present->attr.mode)) return;
    const struct ancestor dir = {present->attr.ino, present->attr.flags, present->path.n,
                                 backup__member_is_volume(present)};
    buf_append(&p->stack, &dir, sizeof dir);
    buf_clear(&p->path);
    put_bytes(&p->path, buf_slice(&present->path));
}

static struct omap *find_marked(struct backup_cmd *cmd, struct slice path)
{
    struct omap *inos = omap_new();
    struct kv_kept_file file;
    SCOPED_BUF list = {0};
    backup__list_kept_pages(cmd, path, &list);
    for (struct reader in = reader_of(buf_slice(&list)); kv_kept_file_next(&in, &file);)
        omap_put(inos, slice_of(&file.ino, sizeof file.ino), slice_str(""));
    return inos;
}

/* A volume that one of the trees omits stays as it is. */
static bool take_change(void *ctx, struct fs_path_change *change)
{
    change->below &= change->before.ino != change->after.ino;
    return true;
}

/* The history knows nothing of kept pages. */
static void select_changes(struct planner *p, struct backup__tree trees[2])
{
    static const struct backup__selector selector = {.whole_links = true, .wants = take_change};
    if (!omap_count(p->marked)) backup__select_changes(p->cmd, trees, p->top, &selector, &p->plan->picks);
    trees[1].farthest = PICK_PARENT; /* for the numbers and flags of the directories that get changes */
}

int backup__plan_make(struct backup__plan *plan, struct backup_cmd *cmd, const struct fs_snapshot *present,
                      struct buf *path, bool whole, backup_diff_fn *report, void *ctx)
{
    struct backup__tree trees[2];
    struct planner p = {.cmd = cmd, .plan = plan, .top = path, .report = report, .ctx = ctx, .kept = omap_new()};
    *plan = (struct backup__plan){.owners = omap_new(), .links = omap_new()};
    p.marked = find_marked(cmd, buf_slice(path));
    p.tags[0] = fs_snapshot_tag(cmd->snapshot->id);
    p.tags[1] = present ? fs_snapshot_tag(present->id) : 0;
    trees[0] = backup__tree_followed(cmd, cmd->snapshot);
    int err = backup__tree_open(cmd, present, &trees[1]);
    trees[1].optional = true;
    if (!err && !whole) select_changes(&p, trees);
    plan->tree = trees[0];
    if (err)
        backup__read_failed(cmd, err, path);
    else
        backup__scan_both(cmd, trees, SPARES_NEWER, path, visit, &p);
    if (p.remedy) backup_fail(cmd, -EPERM, PATH_FORMAT " %s", backup__text(&p.obstacle), p.remedy);
    plan->steps = (struct backup__step *)p.steps.p;
    plan->count = p.steps.n / sizeof *plan->steps;
    omap_free(p.kept);
    omap_free(p.marked);
    buf_free(&p.stack);
    buf_free(&p.path);
    buf_free(&p.obstacle);
    return cmd->err;
}

void backup__plan_free(struct backup__plan *plan)
{
    for (size_t i = 0; i < plan->count; i++) {
        buf_free(&plan->steps[i].path);
        buf_free(&plan->steps[i].surplus_xattrs);
    }
    free(plan->steps);
    buf_free(&plan->files);
    buf_free(&plan->revived);
    backup__picks_free(&plan->picks);
    if (plan->owners) omap_free(plan->owners);
    if (plan->links) omap_free(plan->links);
}
