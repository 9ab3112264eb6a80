/* replace.c - makes a file or tree equal to a snapshot by carrying out a plan.
 *
 * The removals come first, because they free space. Directories and unchanged files keep their inodes, so volumes,
 * mounts and open files stay valid. Repeating an interrupted run makes a new plan for what is left. */
#include "admin/backup/undelete/copier.h"
#include "admin/backup/undelete/plan.h"
#include "admin/backup/quotas.h"
#include "admin/backup/volumes.h"

struct replacement {
    struct backup__copier copier;
    struct backup__plan *plan;
};

/* The time in which a rollback without an undo snapshot waits for the space that it has freed. */
enum { SPACE_WAITS = 30, SPACE_WAIT_MS = 1000 };

/* ---- removals ---- */

/* A file is replaced in one step if its volume can hold the old and the new files together. */
static bool has_space_for_both(struct replacement *r, uint64_t dir)
{
    struct kv_statfs space = {0};
    const struct fs_amount *needed = &r->plan->needed;
    return !backup__statfs(r->copier.cmd, dir, &space) &&
           (!space.limit.bytes || space.used.bytes + needed->bytes <= space.limit.bytes) &&
           (!space.limit.files || space.used.files + needed->files <= space.limit.files);
}

static bool fits_quota(const struct fs_account *a, struct fs_amount added, struct fs_amount freed)
{
    return (!a->limit.bytes || !added.bytes || a->used.bytes + added.bytes <= a->limit.bytes + freed.bytes) &&
           (!a->limit.files || !added.files || a->used.files + added.files <= a->limit.files + freed.files);
}

/* Returns the ids of the users and groups whose quota holds the result, but not both versions. If any quota is too
 * small for the result, there are none, because files that are removed first could not all be restored. */
static struct omap *find_cramped_owners(struct replacement *r)
{
    struct omap *cramped = omap_new();
    SCOPED_BUF entries = {0};
    struct kv_quota entry;
    bool fits = true;
    backup__quotas_list(r->copier.cmd, &entries);
    for (struct reader in = reader_of(buf_slice(&entries)); kv_quota_next(&in, &entry);) {
        struct backup__turnover sum;
        struct slice id = slice_of(&entry.account.id, sizeof entry.account.id), stored;
        if (!omap_get(r->plan->owners, id, &stored)) continue;
        memcpy(&sum, stored.p, sizeof sum);
        fits &= fits_quota(&entry.account, sum.added, sum.freed);
        if (!fits_quota(&entry.account, sum.added, (struct fs_amount){0})) omap_put(cramped, id, slice_str(""));
    }
    if (fits) return cramped;
    omap_free(cramped);
    return omap_new();
}

static bool has_owner_in(const struct omap *accounts, const struct backup__step *step)
{
    struct slice unused;
    uint64_t user = fs_user(step->uid), group = fs_group(step->gid);
    return omap_get(accounts, slice_of(&user, sizeof user), &unused) ||
           omap_get(accounts, slice_of(&group, sizeof group), &unused);
}

/* A directory needs no check of its version, because it can be removed only when it is empty. */
static void remove_path(struct replacement *r, const struct backup__step *step, uint64_t parent)
{
    struct backup__copier *c = &r->copier;
    SCOPED_BUF shown = {0};
    backup__put_absolute(&shown, buf_slice(&c->to), buf_slice(&step->path));
    struct slice rest = buf_slice(&shown);
    struct backup__inode *dir = backup__inode_existing(&c->pipeline, parent, rest);
    struct slice name = kv_path_last(&rest);
    if (step->is_directory)
        backup__inode_change(dir, &(struct kv_op){.code = KV_RMDIR, .name = name});
    else
        backup__file_remove(dir, name, buf_slice(&shown), &(struct backup__saved){step->ino, step->version});
    backup__inode_release(dir);
}

/* Any other step could free the space for a file's kept pages, and their write would stop the rollback. */
static bool goes_first(const struct replacement *r, const struct backup__step *step)
{
    return step->has_kept_pages && r->plan->count > 1;
}

static void remove_files_with_kept_pages(struct replacement *r, uint64_t top_parent)
{
    for (size_t i = 0; i < r->plan->count && !r->copier.cmd->err; i++) {
        struct backup__step *step = &r->plan->steps[i];
        if (!goes_first(r, step)) continue;
        check(step->action == ACTION_REMOVE || step->action == ACTION_REPLACE);
        remove_path(r, step, step->parent ? step->parent : top_parent);
        if (step->action == ACTION_REPLACE) step->action = ACTION_ADD;
    }
}

/* The steps are taken backwards, so that a directory is empty when its turn comes. */
static void remove_surplus(struct replacement *r, uint64_t top_parent)
{
    uint64_t checked = 0;
    bool has_space = false, has_quotas = false;
    struct omap *cramped = find_cramped_owners(r);
    remove_files_with_kept_pages(r, top_parent);
    for (size_t i = r->plan->count; i-- > 0 && !r->copier.cmd->err;) {
        struct backup__step *step = &r->plan->steps[i];
        uint64_t parent = step->parent ? step->parent : top_parent;
        if (goes_first(r, step)) continue;
        if (step->action == ACTION_REPLACE && parent != checked && !r->plan->lacks_space) {
            has_space = has_space_for_both(r, checked = parent);
            has_quotas = omap_count(cramped) && backup__quotas_apply(r->copier.cmd, parent);
        }
        bool holds_both = has_space && !(has_quotas && has_owner_in(cramped, step));
        if (step->action != ACTION_REMOVE && (step->action != ACTION_REPLACE || holds_both)) continue;
        remove_path(r, step, parent);
        if (step->action == ACTION_REPLACE) step->action = ACTION_ADD;
    }
    omap_free(cramped);
    backup__pipeline_drain(&r->copier.pipeline);
}

/* ---- copies ---- */

static const struct backup__step *take_step(struct replacement *r, const struct backup__member *member)
{
    static const struct backup__step keep = {.action = ACTION_KEEP};
    while (r->plan->next < r->plan->count && r->plan->steps[r->plan->next].action == ACTION_REMOVE) r->plan->next++;
    if (r->plan->next == r->plan->count ||
        !slice_eq(buf_slice(&r->plan->steps[r->plan->next].path), buf_slice(&member->path)))
        return &keep;
    return &r->plan->steps[r->plan->next++];
}

static void set_attributes(struct backup__copier *c, const struct backup__member *member,
                           const struct backup__step *step)
{
    struct backup__inode *inode = backup__inode_existing(&c->pipeline, step->ino, buf_slice(&c->shown));
    backup__copier_begin_change(c);
    backup__inode_reset(inode, member->attr.mode);
    for (struct reader in = reader_of(buf_slice(&step->surplus_xattrs)); reader_left(&in);)
        backup__inode_change(inode, &(struct kv_op){.code = KV_REMOVEXATTR, .name = get_slice32(&in)});
    backup__inode_restore(inode, member, false);
    backup__inode_release(inode);
}

static void enter_directory(struct replacement *r, const struct backup__member *member, struct slice name)
{
    struct backup__copier *c = &r->copier;
    struct fs_attr dir = member->attr; /* An ancestor is the same in both trees. */
    int err = member->role == PICK_ANCESTOR && member->path.n ? 0 : backup__copier_look_up(c, name, &dir);
    if (!err && !S_ISDIR(dir.mode)) err = -ENOTDIR;
    if (err) return (void)backup__restore_failed(c->cmd, err, backup__text(&c->shown));
    backup__copier_enter(c, member, &dir);
    bool is_stale = dir.mtime != member->attr.mtime || (member->path.n == 0 && r->plan->count);
    backup__copier_current(c)->sets_mtime |= is_stale && !(dir.flags & FS_FLAGS_PROTECTING);
}

static bool creates_top(const struct backup__plan *plan)
{
    return plan->count && plan->steps[0].path.n == 0 && plan->steps[0].action != ACTION_ATTRIBUTES;
}

static void replace_object(struct backup__copier *c, struct backup__member *member, struct slice name)
{
    struct replacement *r = container_of(c, struct replacement, copier);
    uint64_t parent = backup__inode_number(backup__copier_current(c)->inode);
    bool is_top = member->path.n == 0;
    /* The top directory is marked before anything is removed, so that a repeated run uses the same snapshot. The mark
     * needs space, but only a run that names its snapshot gives up the undo. */
    bool top_stays = is_top && S_ISDIR(member->attr.mode) && !creates_top(r->plan);
    if (is_top && r->plan->lacks_space) remove_surplus(r, parent);
    if (top_stays) enter_directory(r, member, name);
    if (top_stays && r->plan->count) {
        backup__copier_begin_change(c);
        backup__pipeline_drain(&c->pipeline);
    }
    if (is_top && !r->plan->lacks_space) remove_surplus(r, parent);
    const struct backup__step *step = take_step(r, member);
    const struct backup__saved saved = {step->ino, step->version};
    if (step->action == ACTION_ADD || step->action == ACTION_REPLACE) {
        backup__copier_current(c)->sets_mtime |= !is_top;
        backup__copier_copy(c, member, step->action == ACTION_REPLACE ? &saved : NULL);
    } else if (step->action == ACTION_SKIP) {
        struct fs_attr volume = {0};
        backup__copier_look_up(c, name, &volume);
        backup__copier_warn_of_omitted(c, member, &volume);
        backup__copier_skip(c, member);
    } else {
        if (S_ISDIR(member->attr.mode) && !is_top) enter_directory(r, member, name);
        if (step->action == ACTION_ATTRIBUTES) set_attributes(c, member, step);
    }
}

static void check_parent(struct backup_cmd *cmd, const char *path)
{
    struct backup__copier copier;
    if (backup__copier_open(&copier, cmd, path, path) == 0) backup__merge_may_fill(&copier.merge, path);
    backup__copier_close(&copier);
}

int backup_replace_check(struct backup_cmd *cmd, const char *path, backup_diff_fn *report, void *ctx)
{
    struct backup__plan plan = {0};
    SCOPED_BUF key = {0};
    cmd->action = "restore";
    if (backup__path_argument(cmd, path, &key) == 0 && backup__volumes_exclude(cmd, buf_slice(&key)))
        backup_fail(cmd, -EPERM,
                    PATH_FORMAT " is in a volume that snapshots leave out, so its present state cannot be saved; "
                                "restore it under another path with --to",
                    path);
    if (!cmd->err) backup__plan_make(&plan, cmd, NULL, &key, false, report, ctx);
    if (!cmd->err && creates_top(&plan)) check_parent(cmd, path);
    if (!cmd->err)
        backup__copy_check_revivals(cmd, plan.tree, buf_slice(&key), creates_top(&plan), buf_slice(&plan.revived));
    cmd->progress.entries = plan.changes;
    backup__plan_free(&plan);
    return cmd->err;
}

static void list_present_files(struct backup_cmd *cmd, struct buf *key, struct buf *files)
{
    struct backup__tree tree;
    struct backup__scan scan;
    const int err = backup__tree_open(cmd, NULL, &tree);
    if (err) return (void)backup__read_failed(cmd, err, key);
    backup__scan_open(&scan, cmd, tree, key);
    while (backup__scan_next(&scan))
        if (S_ISREG(scan.member.attr.mode)) put_u64(files, scan.member.attr.ino);
    backup__scan_close(&scan);
}

int backup_replace_files(struct backup_cmd *cmd, const char *path, struct buf *files)
{
    struct backup__plan plan = {0};
    SCOPED_BUF key = {0};
    if (backup__path_argument(cmd, path, &key) == 0 && !cmd->snapshot) list_present_files(cmd, &key, files);
    if (!cmd->err && cmd->snapshot) backup__plan_make(&plan, cmd, NULL, &key, true, NULL, NULL);
    put_bytes(files, buf_slice(&plan.files));
    backup__plan_free(&plan);
    return cmd->err;
}

static int replace_once(struct backup_cmd *cmd, const char *path, bool lacks_space)
{
    struct backup__plan plan = {0};
    struct replacement r = {.plan = &plan};
    if (backup__copier_open(&r.copier, cmd, path, path) == 0 &&
        backup__plan_make(&plan, cmd, cmd->since, &r.copier.to, false, NULL, NULL) == 0) {
        omap_free(r.copier.copies);
        r.copier.copies = plan.links;
        plan.links = NULL;
        plan.lacks_space = lacks_space;
        r.copier.replaces = true;
        r.copier.tree = plan.tree;
        backup__copier_run(&r.copier, replace_object);
    }
    backup__copier_close(&r.copier);
    cmd->progress.entries = plan.changes;
    backup__plan_free(&plan);
    return cmd->err;
}

/* A plan pins the present tree, which keeps the removed files until the next plan replaces that pin. */
int backup_replace(struct backup_cmd *cmd, const char *path)
{
    replace_once(cmd, path, false);
    const uint64_t changes = cmd->progress.entries;
    for (unsigned waits = 0; cmd->err == -ENOSPC && !cmd->since && waits < SPACE_WAITS; waits++) {
        cmd->err = 0;
        if (waits > 1) backup__run_for(cmd, SPACE_WAIT_MS * NS_PER_MS);
        if (!cmd->err) replace_once(cmd, path, true);
    }
    cmd->progress.entries = changes;
    return cmd->err;
}

bool backup_replace_withdraw(struct backup_cmd *cmd, const char *path)
{
    struct fs_attr before, now;
    struct backup__plan plan = {0};
    SCOPED_BUF key = {0};
    int was_absent = backup_find(cmd, cmd->since, path, &before, NULL),
        is_absent = backup_find(cmd, NULL, path, &now, NULL);
    if (was_absent || is_absent) return was_absent == -ENOENT && is_absent == -ENOENT;
    cmd->snapshot = cmd->since;
    bool is_unchanged = !backup__path_argument(cmd, path, &key) &&
                        !backup__plan_make(&plan, cmd, NULL, &key, false, NULL, NULL) && !plan.changes;
    if (is_unchanged && backup_unfinished(cmd, NULL, &now) && !backup_unfinished(cmd, cmd->since, &before))
        backup__call(cmd, &(struct kv_op){.code = KV_REMOVEXATTR, .ino = now.ino, .name = slice_str(UNFINISHED_XATTR)},
                     NULL);
    backup__plan_free(&plan);
    return is_unchanged;
}
