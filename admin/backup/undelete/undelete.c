/* undelete.c - copies what a file or tree lacks from a snapshot.
 *
 * Every object is created exclusively. Where a directory exists already, it keeps its attributes and its entries, and
 * it gets those that it lacks. */
#include "admin/backup/changes.h"
#include "admin/backup/contents.h"
#include "admin/backup/undelete/copier.h"
#include "admin/backup/undelete/reopened.h"

/* The history needs a backup pin, which disturbs the write-back mounts, so a smaller tree is compared name by name. */
enum { SMALL_TREE = 16 };

/* Returns whether an object looks like the result of an earlier undelete. */
static bool is_copy(const struct fs_attr *wanted, const struct fs_attr *found)
{
    return found->ino != wanted->ino && found->mode == wanted->mode && found->uid == wanted->uid &&
           found->size == wanted->size && found->mtime == wanted->mtime;
}

/* The protecting flags are set last, so an interrupted run has not set them. */
static bool lacks_protection(struct backup_cmd *cmd, const struct backup__member *member, const struct fs_attr *found)
{
    const struct fs_attr *wanted = &member->attr;
    const struct backup__member present = {.attr = *found, .ranges = member->ranges};
    if (!(wanted->flags & FS_FLAGS_PROTECTING) || found->flags & FS_FLAGS_PROTECTING) return false;
    return is_copy(wanted, found) &&
           backup__same_contents(cmd, member, &present, (uint64_t[]){fs_snapshot_tag(cmd->snapshot->id), 0});
}

static void complete(struct backup__copier *c, const struct backup__member *member, const struct fs_attr *found,
                     bool is_unfinished)
{
    struct backup__inode *inode = backup__inode_existing(&c->pipeline, found->ino, buf_slice(&c->shown));
    if (is_unfinished) backup__inode_reset(inode, found->mode);
    if (is_unfinished)
        backup__inode_restore(inode, member, false);
    else
        backup__inode_set_flags(inode, member->attr.flags);
    backup__inode_release(inode);
    c->cmd->progress.entries++;
}

static void keep(struct backup__copier *c, const struct backup__member *member, const struct fs_attr *found)
{
    const struct fs_attr *wanted = &member->attr;
    const bool in_clone = c->clones && !S_ISDIR(found->mode) && !S_ISREG(found->mode);
    bool unfinished = in_clone || lacks_protection(c->cmd, member, found);
    if (unfinished) complete(c, member, found, in_clone);
    if (backup__member_is_unscheduled(member) && S_ISDIR(found->mode)) backup__copier_warn_of_omitted(c, member, found);
    if (S_ISDIR(wanted->mode) && S_ISDIR(found->mode)) return backup__copier_enter(c, member, found);
    bool is_ours = in_clone || is_copy(wanted, found);
    bool takes_links = is_ours && wanted->nlink > 1 && !(found->flags & FS_FLAGS_PROTECTING);
    if (takes_links && (S_ISREG(wanted->mode) ? backup__survives_as(c->cmd, member, found) : c->resuming)) {
        const struct backup__link_key link = backup__copier_link_key(c, wanted->ino);
        omap_put(c->copies, slice_of(&link, sizeof link), slice_of(&found->ino, sizeof found->ino));
    }
    if (is_ours && c->resuming) /* The interrupted run has not verified it. */
        backup__note_copied(c->cmd, wanted, slice_of(member->path.p, member->picked));
    bool is_unchanged = found->ino == wanted->ino && found->version == wanted->version;
    if (member->path.n == 0 && !is_ours && !is_unchanged)
        backup_fail(
            c->cmd, -EEXIST, PATH_FORMAT " exists, and undelete never overwrites; %sname another path with --to",
            backup__text(&c->shown), slice_eq(buf_slice(&c->from), buf_slice(&c->to)) ? "use --replace, or " : "");
    c->cmd->copy.kept += !unfinished && !is_ours && !is_unchanged;
    backup__copier_skip(c, member);
}

static void restore_object(struct backup__copier *c, struct backup__member *member, struct slice name)
{
    struct fs_attr found;
    int err = backup__copier_look_up(c, name, &found);
    backup__copier_narrow(c, member, err ? NULL : &found);
    /* Somebody may have created the object since an earlier run began its draft. */
    if (!err && name.n && found.ino != member->attr.ino && !c->clones && (c->resuming || !member->path.n))
        backup__drafts_discard_earlier(c, backup__inode_number(backup__copier_current(c)->inode));
    if (err == -ENOENT)
        backup__copier_copy(c, member, NULL);
    else if (!err)
        keep(c, member, &found);
    /* The earlier run may have lacked nothing but the removal of its mark. */
    if (member->path.n == 0 && c->resuming && c->cmd->progress.entries == 0) c->cmd->progress.entries++;
}

/* Returns whether the top is a directory that still exists, and is neither small nor was being filled in the snapshot.
 */
static bool has_history(struct backup__copier *c)
{
    struct backup__scan scan;
    struct kv_reply present;
    unsigned objects = 1;
    if (!slice_eq(buf_slice(&c->from), buf_slice(&c->to))) return false;
    backup__scan_open(&scan, c->cmd, c->tree, &c->from);
    const bool exists =
        backup__scan_next(&scan) && S_ISDIR(scan.member.attr.mode) &&
        !backup__member_has_xattr(&scan.member, UNFINISHED_XATTR) &&
        backup__call(c->cmd, &(struct kv_op){.code = KV_GETATTR, .ino = scan.member.attr.ino}, &present) == 0;
    while (exists && objects <= SMALL_TREE && backup__scan_next(&scan)) objects++;
    backup__scan_close(&scan);
    return objects > SMALL_TREE;
}

/* An object that is still at its path matters only if it may have a mark, or be a survivor or an omitted volume. */
static bool may_need_work(void *ctx, struct fs_path_change *change)
{
    struct backup_cmd *cmd = ctx;
    const struct fs_attr *wanted = &change->before, *found = &change->after;
    if (wanted->ino != found->ino) return wanted->ino != 0;
    if (S_ISDIR(wanted->mode)) return found->has_xattr || change->below;
    cmd->copy.kept += wanted->nlink == 1 && wanted->version != found->version;
    return wanted->nlink > 1;
}

static void select_changes(struct backup__copier *c, struct buf *picks)
{
    const struct backup__selector selector = {.any_number = true, .wants = may_need_work, .ctx = c->cmd};
    struct backup__tree trees[2] = {c->tree};
    if (has_history(c) && backup__tree_open(c->cmd, NULL, &trees[1]) == 0 &&
        backup__select_changes(c->cmd, trees, &c->from, &selector, picks))
        c->tree = trees[0];
}

int backup_undelete(struct backup_cmd *cmd, const char *from, const char *to)
{
    struct backup__copier copier;
    struct buf picks = {0};
    if (backup__check_reopened(cmd, from, to)) return cmd->err;
    if (backup__copier_open(&copier, cmd, from, to) == 0) select_changes(&copier, &picks);
    if (!backup__copy_check_volumes(cmd, copier.tree, &copier.from, buf_slice(&copier.to)))
        backup__copier_run(&copier, restore_object);
    backup__picks_free(&picks);
    return backup__copier_close(&copier);
}

static void clone_object(struct backup__copier *c, struct backup__member *member, struct slice name)
{
    if (member->path.n == 0) {
        if (!backup__merge_admits(&c->merge, backup__text(&c->shown), backup__member_guard(member))) return;
        member->attr.flags &= (uint8_t)~FS_FLAGS_PROTECTING;
    }
    restore_object(c, member, name);
}

static void clone_privately(struct backup__copier *c, struct backup__member *member, struct slice name)
{
    if (member->path.n == 0) {
        member->attr.mode = (member->attr.mode & ~(uint32_t)ACCESSPERMS) | S_IRWXU;
        backup__member_set_acl(member, (struct slice){0});
    }
    clone_object(c, member, name);
}

int backup__fill_clone(struct backup_cmd *cmd, const struct backup_clone *clone, const char *to)
{
    struct backup__copier copier;
    if (backup__copier_open(&copier, cmd, clone->source, to) == 0) {
        copier.clones = true;
        backup__copier_run(&copier, clone->is_private ? clone_privately : clone_object);
    }
    return backup__copier_close(&copier);
}
