/* clone.c - makes a writable volume that shares the data of another (backup.h).
 *
 * The clone is built as a *draft*, which is a volume with a hidden name beside the target. The steps are:
 *
 *   1. Create the draft, hold it, and record its source in FS_CLONE_XATTR.
 *   2. Unless the caller has named a snapshot, take one of the source, whose name follows from the draft.
 *   3. Record the snapshot, copy it, and record that the draft is filled.
 *   4. Delete that temporary snapshot, set the limits, and rename the draft.
 *
 * The target therefore is whole or absent, and a temporary snapshot never outlasts its draft, which health reports. A
 * repetition continues a draft of the same source and moment, and discards any other. */
#include <inttypes.h>
#include <stdio.h>

#include "admin/backup/undelete/copied_volumes.h"
#include "admin/backup/remove.h"
#include "admin/backup/undelete/copier.h"
#include "admin/backup/undelete/reopened.h"
#include "base/affix.h"
#include "base/format.h"
#include "kv/exclusive.h"
#include "kv/proto/volume_snapshots.h"

#define TEMPORARY_FORMAT "clone-%.*s-%" PRIu64

enum { TEMPORARY_STEM_MAX = 200 };

/* It is stored as these numbers in decimal, each followed by a space. */
struct record {
    uint64_t source, is_live;
    uint64_t snapshot; /* 0 until the copy begins */
    uint64_t is_filled;
};

struct draft {
    struct backup_cmd *cmd;
    struct buf path;
    struct slice name, final_name; /* in `path` */
    uint64_t parent, id;           /* The id is 0 while there is no draft. */
    bool is_ours;                  /* A mark or a record shows that its files are those of a clone. */
    struct record record;
};

static int call(struct draft *d, struct kv_op op) { return backup__call(d->cmd, &op, NULL); }

static int judge(struct draft *d, int err, const char *action)
{
    const char *cause = err == -EROFS ? "this identity is read-only, or the cluster is a standby or demoted"
                                      : backup__volumes_obstacle(err);
    if (err) backup_fail(d->cmd, err, "cannot %s: %s", action, cause ? cause : err_text(err));
    return d->cmd->err;
}

/* ---- the record ---- */

static void read_record(struct draft *d)
{
    SCOPED_BUF value = {0};
    uint64_t *const fields[] = {&d->record.source, &d->record.is_live, &d->record.snapshot, &d->record.is_filled};
    const int err = backup__get_xattr(d->cmd, d->id, FS_CLONE_XATTR, &value);
    struct slice rest = buf_slice(&value);
    d->record = (struct record){0};
    for (size_t i = 0; i < sizeof fields / sizeof *fields && rest.n; i++)
        rest = slice_after(rest, min_u64(backup__decimal(rest, fields[i]) + 1, rest.n));
    judge(d, err == -ENODATA ? 0 : err, "read the state of the unfinished clone");
}

static int write_record(struct draft *d)
{
    const struct record *r = &d->record;
    SCOPED_TEXT text = str_printf("%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " ", r->source, r->is_live,
                                  r->snapshot, r->is_filled);
    const struct kv_op op = {
        .code = KV_SETXATTR, .ino = d->id, .name = slice_str(FS_CLONE_XATTR), .data = slice_str(text)};
    judge(d, call(d, op), "record the progress of the clone");
    return d->cmd->err;
}

/* ---- the temporary snapshot ---- */

static struct slice temporary_name(const struct draft *d, char text[FS_NAME_MAX + 1])
{
    snprintf(text, FS_NAME_MAX + 1, TEMPORARY_FORMAT, (int)min_u64(d->final_name.n, TEMPORARY_STEM_MAX),
             (const char *)d->final_name.p, d->id);
    return slice_str(text);
}

static bool find_temporary(struct draft *d, struct slice name, struct fs_snapshot *out)
{
    SCOPED_BUF list = {0};
    struct kv_volume_history history;
    bool found = false;
    const struct kv_op op = {.code = KV_VSNAP_LIST, .ino = d->record.source};
    judge(d, backup__ask(d->cmd, &op, NULL, &list), "list the snapshots of the volume");
    struct reader in = reader_of(buf_slice(&list));
    if (!d->cmd->err && kv_volume_history_next(&in, &history))
        while (!found && kv_snapshot_next(&in, out)) found = slice_eq(out->name, name);
    out->name = name;
    out->volume = d->record.source;
    return found;
}

static int take_temporary(struct draft *d, struct slice name, struct fs_snapshot *out)
{
    if (find_temporary(d, name, out)) return 0;
    int err = call(d, (struct kv_op){.code = KV_VSNAP_PREPARE, .ino = d->record.source});
    if (!err) err = call(d, (struct kv_op){.code = KV_VSNAP_TAKE, .ino = d->record.source, .name = name});
    if (err == -EMLINK || err == -ENFILE)
        return backup_fail(d->cmd, err, "there are too many snapshots of volumes; delete one, or name one with --from");
    return judge(d, err || find_temporary(d, name, out) ? err : -ESTALE, "take a snapshot of the volume");
}

static int delete_temporary(struct draft *d)
{
    char text[FS_NAME_MAX + 1];
    const struct kv_op op = {.code = KV_VSNAP_DELETE, .ino = d->record.source, .name = temporary_name(d, text)};
    const int err = d->record.is_live ? call(d, op) : 0;
    return judge(d, err == -ENOENT || err == -ENODEV ? 0 : err, "delete the clone's temporary snapshot");
}

/* ---- discarding ---- */

/* Without its record, no repetition continues what is left. None of these steps needs free space. */
static int discard(struct draft *d)
{
    const char *path = backup__text(&d->path);
    if (d->is_ours && !backup__mark(d->cmd, d->id, d->cmd->advice, path) && !delete_temporary(d)) {
        const int err =
            call(d, (struct kv_op){.code = KV_REMOVEXATTR, .ino = d->id, .name = slice_str(FS_CLONE_XATTR)});
        if (!judge(d, err == -ENODATA ? 0 : err, "discard the unfinished clone")) backup__empty(d->cmd, d->id, path);
    }
    const int err = call(d, (struct kv_op){.code = KV_VOLUME_DELETE, .ino = d->parent, .name = d->name});
    if (err) return backup_fail(d->cmd, err, "cannot delete the volume " PATH_FORMAT ": %s", path, err_text(err));
    d->id = 0;
    return 0;
}

/* ---- the draft ---- */

/* Holds the draft if there is one. The caller frees d->path in any case. */
static int open_draft(struct draft *d, struct backup_cmd *cmd, const char *target)
{
    struct fs_volume_settings settings;
    struct fs_attr at = {.ino = FS_ROOT_INO};
    const char *name = strrchr(target, '/') + 1;
    *d = (struct draft){.cmd = cmd};
    buf_printf(&d->path, "%.*s" FS_CLONE_PREFIX "%s", (int)(name - target), target, name);
    d->name = slice_str(backup__text(&d->path) + (name - target));
    d->final_name = slice_after(d->name, strlen(FS_CLONE_PREFIX));
    int err = backup__walk(cmd, slice_of(target, (size_t)(name - target)), KV_PATH_FIND, &at);
    d->parent = at.ino;
    if (!err) err = backup__walk(cmd, d->name, KV_PATH_FIND, &at);
    if (err) return judge(d, err == -ENOENT ? 0 : err, "look for an unfinished clone");
    if (!backup__settings_of(cmd, at.ino, &settings) || settings.volume.id != at.ino)
        return backup_fail(cmd, -ENODEV, PATH_FORMAT " is in the way, and is no unfinished clone; rename it",
                           backup__text(&d->path));
    if (backup__hold(cmd, at.ino, backup__text(&d->path))) return cmd->err;
    /* The previous holder may have published it meanwhile. */
    const uint64_t held = at.ino;
    at.ino = d->parent;
    if (backup__walk(cmd, d->name, KV_PATH_FIND, &at) || at.ino != held) return cmd->err;
    d->id = held;
    read_record(d);
    d->is_ours = settings.volume.unfinished || d->record.source;
    return cmd->err;
}

static bool may_continue(struct draft *d, const struct backup_clone *clone)
{
    char text[FS_NAME_MAX + 1];
    struct fs_snapshot found;
    const struct record *r = &d->record;
    if (r->source != clone->settings.volume.id || r->is_live != !clone->from || !r->snapshot) return false;
    if (clone->from) return r->snapshot == clone->from->id;
    return r->is_filled || (find_temporary(d, temporary_name(d, text), &found) && found.id == r->snapshot);
}

static int create_draft(struct draft *d, const struct backup_clone *clone)
{
    uint64_t id;
    const int err = backup__copy_create(d->cmd, d->parent, d->name, &clone->settings, &id);
    if (err == -EEXIST) return backup_fail(d->cmd, -EBUSY, "another command has just begun the same clone");
    if (judge(d, err, "create the clone") || backup__hold(d->cmd, id, backup__text(&d->path))) return d->cmd->err;
    d->id = id;
    d->is_ours = true;
    d->record = (struct record){.source = clone->settings.volume.id, .is_live = !clone->from};
    return write_record(d);
}

/* ---- cloning ---- */

static int refuse_unfinished(struct backup_cmd *cmd, const char *source)
{
    return backup_fail(cmd, -EUCLEAN,
                       PATH_FORMAT " is in the middle of a rollback, restore or clone; finish that first, or name a "
                                   "snapshot with --from",
                       source);
}

/* A rollback may have begun since the source was checked. */
static int check_temporary(struct draft *d, const struct backup_clone *clone)
{
    struct fs_volume_settings now;
    struct fs_attr root;
    if (backup_find(d->cmd, d->cmd->snapshot, clone->source, &root, NULL) || root.ino != d->record.source)
        return backup_fail(d->cmd, -ENOENT, PATH_FORMAT " has just been renamed", clone->source);
    const bool is_unfinished = backup__settings_of(d->cmd, root.ino, &now) && now.volume.unfinished;
    return is_unfinished && !d->record.snapshot ? refuse_unfinished(d->cmd, clone->source) : d->cmd->err;
}

static int fill(struct draft *d, struct backup_clone *clone)
{
    struct backup_cmd *cmd = d->cmd;
    struct fs_snapshot temporary = {0};
    char text[FS_NAME_MAX + 1];
    cmd->snapshot = clone->from ? clone->from : &temporary;
    if (clone->from)
        backup_hold(cmd, clone->from);
    else if (!take_temporary(d, temporary_name(d, text), &temporary))
        check_temporary(d, clone);
    d->record.snapshot = cmd->snapshot->id;
    if (!cmd->err && !write_record(d)) backup__fill_clone(cmd, clone, backup__text(&d->path));
    cmd->snapshot = NULL;
    d->record.is_filled = !cmd->err;
    return cmd->err ? cmd->err : write_record(d);
}

static int check_limits(struct draft *d, const struct backup_clone *clone)
{
    struct kv_statfs space = {0};
    const struct fs_amount most = clone->must_fit;
    if (d->cmd->err || (!most.bytes && !most.files)) return d->cmd->err;
    judge(d, backup__statfs(d->cmd, d->id, &space), "read the size of the clone");
    if ((most.bytes && space.used.bytes > most.bytes) || (most.files && space.used.files > most.files))
        backup_fail(d->cmd, -EDQUOT, "the clone needs at least --size %" PRIu64 " and --files %" PRIu64,
                    space.used.bytes, space.used.files);
    return d->cmd->err;
}

/* A protected directory cannot be renamed, so it gets its flags afterwards. */
static int publish(struct draft *d, const struct backup_clone *clone)
{
    const struct kv_op rename = {.code = KV_RENAME,
                                 .ino = d->parent,
                                 .name = d->name,
                                 .ino2 = d->parent,
                                 .name2 = d->final_name,
                                 .flags = FS_RENAME_NOREPLACE};
    const uint64_t id = d->id;
    if (delete_temporary(d) || backup__copy_finish(d->cmd, id, &clone->settings, NULL, clone->target) ||
        judge(d, call(d, rename), "give the clone its name"))
        return d->cmd->err;
    d->id = 0;
    call(d, (struct kv_op){.code = KV_REMOVEXATTR, .ino = id, .name = slice_str(FS_CLONE_XATTR)});
    if (!(clone->root_flags & FS_FLAGS_PROTECTING)) return 0;
    const struct kv_op protect = {.code = KV_SETFLAGS, .ino = id, .flags = clone->root_flags, .mode = FS_FLAGS_ALL};
    return judge(d, call(d, protect), "set the flags of the clone's directory");
}

/* The draft and its snapshot would keep the space whose lack may be the cause. */
static void give_up(struct draft *d, struct backup_clone *clone)
{
    struct backup_cmd *cmd = d->cmd;
    const struct backup_cmd failed = *cmd;
    if (d->id && cmd->err != -EINTR && cmd->err != -ETIMEDOUT && cmd->err != QE_SESSION) {
        cmd->err = 0;
        discard(d);
        *cmd = failed;
    }
    clone->has_draft = d->id != 0;
}

int backup_clone(struct backup_cmd *cmd, struct backup_clone *clone)
{
    struct draft d;
    if (!open_draft(&d, cmd, clone->target) && d.id) {
        clone->is_continued = may_continue(&d, clone);
        if (!clone->is_continued && !cmd->err) discard(&d);
    }
    if (!cmd->err && !d.id) create_draft(&d, clone);
    if (!cmd->err) backup__copy_begin(cmd, d.id, &clone->settings, backup__text(&d.path));
    if (!cmd->err && !d.record.is_filled) fill(&d, clone);
    if (check_limits(&d, clone) || publish(&d, clone)) give_up(&d, clone);
    buf_free(&d.path);
    return cmd->err;
}

int backup_clone_discard(struct backup_cmd *cmd, const char *target, bool *found)
{
    struct draft d;
    *found = !open_draft(&d, cmd, target) && d.id;
    if (*found) discard(&d);
    buf_free(&d.path);
    return cmd->err;
}

/* ---- the source ---- */

static int check_snapshot(struct backup_cmd *cmd, const struct backup_clone *clone)
{
    const struct backup__tree tree = backup__tree_followed(cmd, clone->from);
    struct backup__member root;
    const struct slice name = clone->from->name;
    judge(&(struct draft){.cmd = cmd}, backup__scan_top(cmd, tree, slice_str(clone->source + 1), &root),
          "read the snapshot");
    if (backup__member_is_excluded(&root))
        backup_fail(cmd, -ENOENT, "the snapshot '%.*s' omits the files of " PATH_FORMAT, (int)name.n,
                    (const char *)name.p, clone->source);
    if (!cmd->err && backup_unfinished(cmd, clone->from, &root.attr))
        backup_fail(cmd, -EUCLEAN,
                    "the snapshot '%.*s' shows " PATH_FORMAT " in the middle of a rollback or undelete; choose another "
                    "one, or copy it as it is with `quorumfs undelete --to`",
                    (int)name.n, (const char *)name.p, clone->source);
    backup__member_free(&root);
    cmd->snapshot = clone->from;
    if (!cmd->err && !clone->is_private) backup__check_reopened(cmd, clone->source, clone->target);
    cmd->snapshot = NULL;
    return cmd->err;
}

int backup_clone_check(struct backup_cmd *cmd, struct backup_clone *clone)
{
    struct fs_attr root;
    const struct fs_volume *volume = &clone->settings.volume;
    const uint64_t tag = clone->from ? fs_snapshot_tag(clone->from->id) : 0;
    const int err = backup_find(cmd, clone->from, clone->source, &root, NULL);
    const bool is_deleted = str_starts_with(clone->source, "/" KV_DELETED_VOLUME);
    if (err && is_deleted && !clone->from)
        return backup_fail(cmd, -ENOENT, PATH_FORMAT " has been deleted; name one of its snapshots with --from",
                           clone->source);
    clone->is_private = is_deleted && clone->from && clone->from->volume == root.ino;
    if (!err && !backup__settings_of(cmd, root.ino | tag, &clone->settings) && clone->is_private) {
        clone->settings = (struct fs_volume_settings){.volume.id = root.ino};
        backup__warn(cmd, "the original's limits and options are unknown; set them with `quorumfs volume set`");
    }
    /* The snapshot may be older than the directory's adoption. */
    if (!err && !volume->id && tag) backup__settings_of(cmd, root.ino, &clone->settings);
    if (err || volume->id != root.ino)
        return backup_fail(cmd, -ENOENT, "%s has no volume " PATH_FORMAT "; `quorumfs volume list` shows the volumes",
                           clone->from ? "that snapshot" : "the cluster", clone->source);
    clone->root_flags = root.flags;
    memset(clone->settings.schedule, 0, sizeof clone->settings.schedule);
    if (clone->from) return check_snapshot(cmd, clone);
    if (volume->no_snapshots)
        return backup_fail(cmd, -EPERM, PATH_FORMAT " has --no-snapshots, so it cannot be cloned; copy it with `cp -a`",
                           clone->source);
    return volume->unfinished ? refuse_unfinished(cmd, clone->source) : 0;
}
