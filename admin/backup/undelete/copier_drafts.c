/* copier_drafts.c - publishes and discards the drafts of a copier (draft.h).
 *
 * Each run gives its drafts a suffix of its own, and renames a draft before it deletes anything in it. A run that is
 * still filling that draft therefore cannot publish what is left of it. */
#include "admin/backup/undelete/copier.h"

#include <stdlib.h>

#include "admin/backup/marks.h"
#include "admin/backup/remove.h"
#include "base/format.h"

enum { LISTING_BYTES = KIB };

static struct kv_op rename_op(uint64_t parent, struct slice from, struct slice to)
{
    return (struct kv_op){
        .code = KV_RENAME, .ino = parent, .name = from, .ino2 = parent, .name2 = to, .flags = FS_RENAME_NOREPLACE};
}

/* Returns 0 if there is no such entry. */
static uint64_t number_of(struct backup_cmd *cmd, uint64_t parent, struct slice name)
{
    struct kv_reply found;
    return backup__call(cmd, &(struct kv_op){.code = KV_LOOKUP, .ino = parent, .name = name}, &found) ? 0
                                                                                                      : found.attr.ino;
}

/* A volume that a run still holds cannot be renamed. Holding it keeps that run from publishing it. */
static bool hold_draft(struct backup_cmd *cmd, uint64_t parent, struct slice draft, uint64_t ino, const char *path)
{
    struct fs_volume_settings settings;
    return number_of(cmd, parent, draft) == ino && backup__settings_of(cmd, ino, &settings) &&
           settings.volume.id == ino && !backup__hold(cmd, ino, path) && number_of(cmd, parent, draft) == ino;
}

/* Anybody who may write to the parent can choose the name. Only an undelete with an identity can set the mark, and only
 * a directory's owner can set its mode and times. */
static void discard(struct backup_cmd *cmd, uint64_t parent, struct slice draft, const struct fs_attr *attr,
                    const char *path)
{
    struct slice above = slice_str(path);
    const struct backup__draft_name taken = backup__draft_name(kv_path_last(&above), io_random());
    const struct kv_op take = rename_op(parent, draft, slice_str(taken.text));
    const struct backup__mark mark = backup__read_mark(cmd, 0, attr);
    const bool is_marked = mark.snapshot && !mark.is_lent;
    if (mark.snapshot || (S_ISDIR(attr->mode) && backup__is_users_draft(attr))) {
        const bool is_taken = backup__call(cmd, &take, NULL) == 0 && number_of(cmd, parent, take.name2) == attr->ino;
        if (is_taken && !is_marked)
            backup__remove_as_owner(cmd, parent, take.name2, attr, path);
        else if (is_taken || (is_marked && hold_draft(cmd, parent, draft, attr->ino, path)))
            backup__remove(cmd, parent, is_taken ? take.name2 : draft, attr->ino, path);
    } else if (!S_ISREG(attr->mode)) {
        const struct kv_op op = {.code = S_ISDIR(attr->mode) ? KV_RMDIR : KV_UNLINK, .ino = parent, .name = draft};
        backup__call(cmd, &op, NULL);
    }
    if (cmd->err == -ENOENT || cmd->err == -ENOTEMPTY) cmd->err = 0; /* Another run is at work there. */
}

/* Discards the drafts for a path, or only one of them, whatever it is called by now. */
static void discard_drafts(struct backup__copier *c, struct backup_cmd *cmd, uint64_t parent, const char *path,
                           const struct backup__draft *only)
{
    SCOPED_BUF page = {0};
    struct fs_attr attr;
    struct slice entry, above = slice_str(path);
    const struct backup__draft_name any = backup__draft_name(kv_path_last(&above), 0);
    const struct kv_op op = {
        .code = KV_READDIR, .ino = parent, .name = slice_of(any.text, DRAFT_STEM_BYTES), .len = LISTING_BYTES};
    backup__ask(cmd, &op, NULL, &page);
    for (struct reader in = reader_of(buf_slice(&page));
         kv_dirent_next(&in, &entry, &attr) && slice_starts_with(entry, op.name);) {
        if (only && attr.ino != backup__inode_number(only->inode) && !slice_eq(entry, slice_str(only->name.text)))
            continue;
        backup__pipeline_drain(&c->pipeline);
        const bool changed = cmd->changed; /* Discarding leaves nothing incomplete. */
        if (!cmd->err) discard(cmd, parent, entry, &attr, path);
        cmd->changed = changed;
    }
}

void backup__drafts_discard_earlier(struct backup__copier *c, uint64_t parent)
{
    backup__pipeline_gather(&c->pipeline);
    discard_drafts(c, c->cmd, parent, backup__text(&c->shown), NULL);
}

struct backup__draft *backup__drafts_add(struct backup__copier *c, uint64_t parent, struct slice name)
{
    struct backup__draft *draft = xmalloc(sizeof *draft);
    check(parent || c->cmd->err);
    backup__drafts_discard_earlier(c, parent);
    *draft = (struct backup__draft){.parent = parent,
                                    .name = backup__draft_name(name, c->pending->run),
                                    .path = str_printf("%s", backup__text(&c->shown)),
                                    .next = c->pending->drafts};
    c->pending->draft_count++;
    return c->pending->drafts = draft;
}

bool backup__drafts_may_lend(struct backup__copier *c, const struct backup__member *top)
{
    struct backup__scan scan;
    SCOPED_BUF key = {0};
    bool may = top->attr.uid && !backup__member_is_volume(top);
    if (!may || top->attr.nlink == 2) return may;
    kv_path_normalize(backup__text(&c->shown), &key);
    backup__scan_open(&scan, c->cmd, (struct backup__tree){.handle = c->tree.handle, .index = c->tree.index}, &key);
    while (may && backup__scan_next(&scan))
        may = !S_ISDIR(scan.member.attr.mode) ||
              (scan.member.attr.uid == top->attr.uid && !backup__member_is_volume(&scan.member));
    backup__scan_close(&scan);
    return may;
}

static void submit(struct backup__copier *c, const struct backup__draft *d, uint64_t ino, struct kv_op op)
{
    struct backup__inode *inode = backup__inode_existing(&c->pipeline, ino, slice_str(d->path));
    backup__inode_change(inode, &op);
    backup__inode_release(inode);
}

/* Returns whether the command has failed because another run has taken the draft, or the name that it was to get. */
static bool has_lost(struct backup_cmd *cmd, const struct backup__draft *d, int err)
{
    struct slice above = slice_str(d->path);
    if (err != -ENOENT && err != -ESTALE && err != -EEXIST) return false;
    const uint64_t own = backup__inode_number(d->inode), named = number_of(cmd, d->parent, kv_path_last(&above));
    return own && named != own && (named || !number_of(cmd, d->parent, slice_str(d->name.text))) && !cmd->err;
}

/* No run continues a draft, so it stays only if the cluster cannot be asked to remove it. */
static void abandon(struct backup__copier *c, const struct backup__draft *d)
{
    struct backup_cmd cmd = *c->cmd;
    struct slice above = slice_str(d->path);
    kv_path_last(&above);
    const bool is_cut_off = cmd.err == -ETIMEDOUT || cmd.err == -EINTR || cmd.err == QE_SESSION;
    if (!is_cut_off) cmd.err = 0;
    if (has_lost(&cmd, d, c->cmd->err)) {
        c->cmd->err = 0;
        backup_fail(c->cmd, -EEXIST, DRAFT_LOST, d->path);
    }
    if (!cmd.err) discard_drafts(c, &cmd, d->parent, d->path, d);
    if (c->pending->has_named_draft || !cmd.warn) return;
    c->pending->has_named_draft = cmd.err || number_of(&cmd, d->parent, slice_str(d->name.text));
    SCOPED_TEXT path = str_printf("%.*s/%s", (int)above.n, (const char *)above.p, d->name.text);
    if (c->pending->has_named_draft) backup__warn(c->cmd, DRAFT_ADVICE, path);
}

void backup__drafts_publish(struct backup__copier *c)
{
    const struct kv_op unmark = {.code = KV_REMOVEXATTR, .name = slice_str(UNFINISHED_XATTR)};
    if (!c->pending->drafts) return;
    backup__pipeline_drain(&c->pipeline);
    for (const struct backup__draft *d = c->pending->drafts; d; d = d->next) {
        struct slice path = slice_str(d->path);
        submit(c, d, d->parent, rename_op(d->parent, slice_str(d->name.text), kv_path_last(&path)));
    }
    backup__pipeline_drain(&c->pipeline);
    for (struct backup__draft *d; (d = c->pending->drafts); free(d)) {
        c->pending->drafts = d->next;
        if (c->cmd->err) abandon(c, d);
        if (d->loses_mark) backup__inode_change(d->inode, &unmark);
        backup__inode_release(d->inode);
        backup__member_free(&d->member);
        free(d->path);
    }
    c->pending->draft_count = 0;
}
