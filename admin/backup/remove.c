/* remove.c - see remove.h.
 *
 * Few trees have protected files or volumes, and a listing shows neither. The first pass therefore ignores what it
 * cannot delete, and a second one examines each object that is left. */
#include "admin/backup/remove.h"

#include <stdlib.h>

#include "admin/backup/pipeline.h"
#include "admin/backup/undelete/copied_volumes.h"
#include "base/format.h"
#include "kv/proto/volume_snapshots.h"

enum { PAGE_BYTES = 256 * KIB };

struct subdirectory {
    uint64_t parent, ino;
    char *name;
};

struct pass {
    struct backup__pipeline pipeline;
    enum backup__purpose purpose;
    const char *path;
    const uint32_t *owner; /* of the only directories to enter, or NULL */
    bool is_in_volume;     /* Volumes do not nest. */
    struct buf found;      /* struct subdirectory; each precedes those below it */
};

static int judge(struct backup_cmd *cmd, int err, const char *path)
{
    return err ? backup_fail(cmd, err, "cannot delete " PATH_FORMAT ": %s", path, err_text(err)) : cmd->err;
}

static int unless_gone(int err) { return err == -ENOENT ? 0 : err; }

static void submit(struct pass *p, uint64_t ino, struct kv_op op)
{
    struct backup__inode *inode = backup__inode_existing(&p->pipeline, ino, slice_str(p->path));
    backup__inode_set_purpose(inode, p->purpose);
    backup__inode_change(inode, &op);
    backup__inode_release(inode);
}

static bool is_volume(struct backup_cmd *cmd, uint64_t dir)
{
    struct fs_volume_settings settings;
    return backup__settings_of(cmd, dir, &settings) && settings.volume.id == dir;
}

static void remove_entry(struct pass *p, uint64_t dir, struct slice name, const struct fs_attr *attr)
{
    struct backup_cmd *cmd = p->pipeline.cmd;
    const bool examines = p->purpose == PIPELINE_DELETES;
    if (examines && S_ISDIR(attr->mode) && !p->is_in_volume && is_volume(cmd, attr->ino))
        return (void)backup__remove(cmd, dir, name, attr->ino, p->path);
    if (examines && (S_ISREG(attr->mode) || S_ISDIR(attr->mode)))
        submit(p, attr->ino, (struct kv_op){.code = KV_SETFLAGS, .mode = FS_FLAGS_ALL});
    if (!S_ISDIR(attr->mode)) return submit(p, dir, (struct kv_op){.code = KV_UNLINK, .name = name});
    if (p->owner && attr->uid != *p->owner) return;
    const struct subdirectory below = {dir, attr->ino, str_printf("%.*s", (int)name.n, (const char *)name.p)};
    buf_append(&p->found, &below, sizeof below);
}

static void remove_leaves(struct pass *p, uint64_t dir)
{
    struct backup_cmd *cmd = p->pipeline.cmd;
    SCOPED_BUF page = {0}, after = {0};
    struct fs_attr attr;
    struct slice name;
    for (struct kv_reply reply = {0}; !cmd->err && !reply.off;) {
        const struct kv_op op = {.code = KV_READDIR, .ino = dir, .name = buf_slice(&after), .len = PAGE_BYTES};
        backup__pipeline_gather(&p->pipeline);
        const int err = backup__ask(cmd, &op, &reply, &page);
        if (judge(cmd, unless_gone(err), p->path) || err) break;
        for (struct reader in = reader_of(reply.data); !cmd->err && kv_dirent_next(&in, &name, &attr);) {
            buf_clear(&after);
            put_bytes(&after, name);
            remove_entry(p, dir, name, &attr);
        }
    }
}

static void run_pass(struct backup_cmd *cmd, uint64_t top, const char *path, enum backup__purpose purpose,
                     const uint32_t *owner)
{
    struct pass p = {.purpose = purpose, .path = path, .owner = owner};
    struct subdirectory dir;
    backup__pipeline_init(&p.pipeline, cmd, false);
    if (!owner) submit(&p, top, (struct kv_op){.code = KV_SETFLAGS, .mode = FS_FLAGS_PROTECTING});
    backup__pipeline_drain(&p.pipeline);
    remove_leaves(&p, top);
    for (size_t at = 0; at < p.found.n; at += sizeof dir) {
        memcpy(&dir, p.found.p + at, sizeof dir);
        remove_leaves(&p, dir.ino);
    }
    for (size_t at = p.found.n; at; at -= sizeof dir) {
        memcpy(&dir, p.found.p + at - sizeof dir, sizeof dir);
        submit(&p, dir.parent, (struct kv_op){.code = KV_RMDIR, .name = slice_str(dir.name)});
        free(dir.name);
    }
    backup__pipeline_finish(&p.pipeline);
    buf_free(&p.found);
}

int backup__empty(struct backup_cmd *cmd, uint64_t dir, const char *path)
{
    struct kv_reply left;
    check(dir != FS_ROOT_INO);
    run_pass(cmd, dir, path, PIPELINE_TRIES_DELETING, NULL);
    const int err = backup__call(cmd, &(struct kv_op){.code = KV_GETATTR, .ino = dir}, &left);
    if (!judge(cmd, unless_gone(err), path) && !err && left.attr.size) run_pass(cmd, dir, path, PIPELINE_DELETES, NULL);
    return cmd->err;
}

/* `found` gets the subdirectories, and their names become paths. */
static void run_keeping_pass(struct pass *p, struct backup_cmd *cmd, uint64_t top)
{
    backup__pipeline_init(&p->pipeline, cmd, false);
    submit(p, top, (struct kv_op){.code = KV_SETFLAGS, .mode = FS_FLAGS_PROTECTING});
    backup__pipeline_drain(&p->pipeline);
    remove_leaves(p, top);
    for (size_t at = 0; at < p->found.n / sizeof(struct subdirectory); at++) {
        size_t below = p->found.n / sizeof(struct subdirectory);
        remove_leaves(p, ((struct subdirectory *)p->found.p)[at].ino);
        for (struct subdirectory *all = (void *)p->found.p; below < p->found.n / sizeof *all; below++) {
            SCOPED_TEXT name = all[below].name;
            all[below].name = str_printf("%s/%s", all[at].name, name);
        }
    }
    backup__pipeline_finish(&p->pipeline);
}

int backup__remove_files(struct backup_cmd *cmd, uint64_t volume, const char *path, struct buf *paths)
{
    static const enum backup__purpose purposes[] = {PIPELINE_TRIES_DELETING, PIPELINE_DELETES};
    for (size_t i = 0; i < sizeof purposes / sizeof *purposes; i++) {
        struct pass p = {.purpose = purposes[i], .path = path, .is_in_volume = true};
        run_keeping_pass(&p, cmd, volume);
        const struct subdirectory *all = (void *)p.found.p;
        for (size_t at = 0; at < p.found.n / sizeof *all; at++) {
            if (p.purpose == PIPELINE_DELETES) put_slice32(paths, slice_str(all[at].name));
            free(all[at].name);
        }
        buf_free(&p.found);
    }
    return cmd->err;
}

int backup__remove_as_owner(struct backup_cmd *cmd, uint64_t parent, struct slice name, const struct fs_attr *dir,
                            const char *path)
{
    run_pass(cmd, dir->ino, path, PIPELINE_TRIES_DELETING, &dir->uid);
    backup__call(cmd, &(struct kv_op){.code = KV_RMDIR, .ino = parent, .name = name}, NULL);
    return cmd->err;
}

/* ---- volumes ---- */

static int delete_snapshots(struct backup_cmd *cmd, uint64_t volume, const char *path)
{
    SCOPED_BUF list = {0};
    struct kv_volume_history history;
    struct fs_snapshot snapshot;
    judge(cmd, backup__ask(cmd, &(struct kv_op){.code = KV_VSNAP_LIST, .ino = volume}, NULL, &list), path);
    struct reader in = reader_of(buf_slice(&list));
    for (kv_volume_history_next(&in, &history); !cmd->err && kv_snapshot_next(&in, &snapshot);) {
        const struct kv_op op = {.code = KV_VSNAP_DELETE, .ino = volume, .name = snapshot.name};
        judge(cmd, unless_gone(backup__call(cmd, &op, NULL)), path);
    }
    return cmd->err;
}

/* The mark keeps services off what is left, and pauses the schedule. The snapshots go last, so that they can undo an
 * interrupted deletion. */
int backup__remove(struct backup_cmd *cmd, uint64_t parent, struct slice name, uint64_t dir, const char *path)
{
    const struct kv_op op = {.code = is_volume(cmd, dir) ? KV_VOLUME_DELETE : KV_RMDIR, .ino = parent, .name = name};
    if (op.code == KV_VOLUME_DELETE && !backup__hold(cmd, dir, path) && !backup__mark(cmd, dir, cmd->advice, path))
        backup_show_unfinished(cmd, dir, true);
    if (backup__empty(cmd, dir, path) || (op.code == KV_VOLUME_DELETE && delete_snapshots(cmd, dir, path)))
        return cmd->err;
    return judge(cmd, backup__call(cmd, &op, NULL), path);
}

int backup_delete_volume(struct backup_cmd *cmd, uint64_t volume, const char *path)
{
    struct slice above = slice_str(path);
    struct kv_reply parent, found;
    const struct kv_op up = {.code = KV_LOOKUP, .ino = volume, .name = slice_str("..")};
    if (backup__hold(cmd, volume, path) || judge(cmd, backup__call(cmd, &up, &parent), path)) return cmd->err;
    if (parent.attr.flags & FS_FLAGS_PROTECTING)
        return backup_fail(cmd, -EPERM,
                           "nothing was deleted, because the directory above " PATH_FORMAT
                           " is immutable or append-only; `chattr -ia` ends that",
                           path);
    const struct kv_op down = {.code = KV_LOOKUP, .ino = parent.attr.ino, .name = kv_path_last(&above)};
    if (backup__call(cmd, &down, &found) || found.attr.ino != volume)
        return backup_fail(cmd, -ENOENT, PATH_FORMAT " has just been renamed, and nothing was deleted", path);
    return backup__remove(cmd, down.ino, down.name, volume, path);
}
