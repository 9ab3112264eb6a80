/* copier_drafts.c - publishes and discards the drafts of a copier (draft.h).
 *
 * Each run gives its drafts a suffix of its own, and renames a draft before it deletes anything in it. A run that is
 * still filling that draft therefore cannot publish what is left of it. */
#include "admin/backup/undelete/copier.h"

#include <stdlib.h>

#include "admin/backup/remove.h"
#include "base/format.h"

enum { LISTING_BYTES = KIB };

static struct kv_op rename_op(uint64_t parent, struct slice from, struct slice to)
{
    return (struct kv_op){
        .code = KV_RENAME, .ino = parent, .name = from, .ino2 = parent, .name2 = to, .flags = FS_RENAME_NOREPLACE};
}

static bool is_still_named(struct backup_job *job, uint64_t parent, struct slice draft, uint64_t ino)
{
    struct kv_reply found;
    return !backup__call(job, &(struct kv_op){.code = KV_LOOKUP, .ino = parent, .name = draft}, &found) &&
           found.attr.ino == ino;
}

/* A volume that a run still holds cannot be renamed. Holding it keeps that run from publishing it. */
static bool hold_draft(struct backup_job *job, uint64_t parent, struct slice draft, uint64_t ino, const char *path)
{
    struct fs_volume_settings settings;
    return is_still_named(job, parent, draft, ino) && backup__settings_of(job, ino, &settings) &&
           settings.volume.id == ino && !backup__hold(job, ino, path) && is_still_named(job, parent, draft, ino);
}

/* Anybody who may write to the parent can choose the name, but only an undelete can set the mark. */
static void discard(struct backup_job *job, uint64_t parent, struct slice draft, struct slice name, const char *path)
{
    struct kv_reply found;
    const struct backup__draft_name taken = backup__draft_name(name, io_random());
    const struct kv_op take = rename_op(parent, draft, slice_str(taken.text));
    if (backup__call(job, &(struct kv_op){.code = KV_LOOKUP, .ino = parent, .name = draft}, &found)) return;
    const struct fs_attr *attr = &found.attr;
    if (S_ISDIR(attr->mode) && backup_unfinished(job, NULL, attr)) {
        const bool is_taken = backup__call(job, &take, &(struct kv_reply){0}) == 0;
        if (is_taken || hold_draft(job, parent, draft, attr->ino, path))
            backup__remove(job, parent, is_taken ? take.name2 : draft, attr->ino, path);
    } else if (!S_ISREG(attr->mode)) {
        const struct kv_op op = {.code = S_ISDIR(attr->mode) ? KV_RMDIR : KV_UNLINK, .ino = parent, .name = draft};
        backup__call(job, &op, &found);
    }
}

void backup__drafts_discard_earlier(struct backup__copier *c, uint64_t parent, struct slice name)
{
    struct backup__request request = {0};
    struct fs_attr attr;
    struct slice entry;
    const struct backup__draft_name any = backup__draft_name(name, 0);
    const struct kv_op op = {
        .code = KV_READDIR, .ino = parent, .name = slice_of(any.text, DRAFT_STEM_BYTES), .len = LISTING_BYTES};
    backup__pipeline_gather(&c->pipeline);
    backup__start(c->job, &request, &op);
    backup__finish(c->job, &request);
    for (struct reader in = reader_of(request.reply.data);
         kv_dirent_next(&in, &entry, &attr) && slice_starts_with(entry, op.name);) {
        backup__pipeline_drain(&c->pipeline);
        const bool changed = c->job->changed; /* Discarding leaves nothing incomplete. */
        discard(c->job, op.ino, entry, name, backup__text(&c->shown));
        c->job->changed = changed;
    }
    buf_free(&request.data);
}

struct backup__draft *backup__drafts_add(struct backup__copier *c, uint64_t parent, struct slice name)
{
    struct backup__draft *draft = xmalloc(sizeof *draft);
    check(parent || c->job->err);
    backup__drafts_discard_earlier(c, parent, name);
    *draft = (struct backup__draft){.parent = parent,
                                    .name = backup__draft_name(name, c->pending->run),
                                    .path = str_printf("%s", backup__text(&c->shown)),
                                    .next = c->pending->drafts};
    c->pending->draft_count++;
    return c->pending->drafts = draft;
}

static void submit(struct backup__copier *c, const struct backup__draft *d, uint64_t ino, struct kv_op op)
{
    struct backup__inode *inode = backup__inode_existing(&c->pipeline, ino, slice_str(d->path));
    backup__inode_change(inode, &op);
    backup__inode_release(inode);
}

/* After a shortage, the draft would keep the space that the next attempt needs. */
static void abandon(struct backup__copier *c, const struct backup__draft *d)
{
    struct backup_job job = *c->job;
    struct slice above = slice_str(d->path);
    const struct slice name = kv_path_last(&above), draft = slice_str(d->name.text);
    char *path = str_printf("%.*s/%s", (int)above.n, (const char *)above.p, d->name.text);
    const bool is_cut_off = job.err == -ETIMEDOUT || job.err == -EINTR || job.err == QE_SESSION;
    if (!is_cut_off) job.err = 0;
    if (c->job->err == -EDQUOT || c->job->err == -ENOSPC) discard(&job, d->parent, draft, name, path);
    const struct kv_op find = {.code = KV_LOOKUP, .ino = d->parent, .name = draft};
    if (!c->pending->has_named_draft && job.warn && backup__call(&job, &find, &(struct kv_reply){0}) != -ENOENT) {
        backup__warn(c->job, DRAFT_ADVICE, path);
        c->pending->has_named_draft = true;
    }
    free(path);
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
        if (c->job->err) abandon(c, d);
        if (d->marked) backup__inode_change(d->marked, &unmark);
        backup__inode_release(d->marked);
        backup__member_free(&d->member);
        free(d->path);
    }
    c->pending->draft_count = 0;
}
