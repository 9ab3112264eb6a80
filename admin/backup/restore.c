/* restore.c - turns the members of an archive into changes of the cluster.
 *
 * Every file is created exclusively and then changed by inode number, and symlinks are never followed. A restore
 * therefore cannot leave its target, and it replaces only a file that an earlier member has created. */
#include <inttypes.h>
#include <stdlib.h>

#include "admin/backup/compression.h"
#include "admin/backup/demand.h"
#include "admin/backup/carried.h"
#include "admin/backup/drafts.h"
#include "admin/backup/increment.h"
#include "admin/backup/old_directories.h"
#include "admin/backup/pipeline.h"
#include "admin/backup/preflight.h"
#include "admin/backup/quotas.h"
#include "admin/backup/archive/reader.h"
#include "admin/backup/remove.h"
#include "admin/backup/replacing.h"
#include "admin/backup/volumes.h"
#include "base/format.h"

/* The paths that the archives may have had, as a Bloom filter. A wrong "yes" costs only time. */
enum { FILTER_WORDS = 1 << 20, FILTER_PROBES = 5, WORD_BITS = 64 };

struct directory {
    struct backup__inode *inode;
    size_t path_length;
};

struct restore {
    struct backup_cmd *cmd;
    struct backup__reader *reader;
    struct backup__pipeline pipeline;
    struct backup__volumes volumes;
    struct backup__carried carried;
    struct backup__observer observer;
    struct backup__replacing replacing;
    struct backup__old_directories old;
    struct omap *drafts; /* the directories with the name of a draft that the archives have had */
    struct fs_attr target;
    bool hides_snapshots;
    bool must_empty;                /* The target still has the files that the archive replaces. */
    struct buf stack;               /* the struct directory from the target down to the current one */
    struct buf path;                /* of the current directory */
    struct buf data;                /* of the next write */
    struct buf kept;                /* the struct kept of the current increment */
    struct buf quotas;              /* those of the latest archive; see backup__quotas_collect() */
    uint64_t *directories, *leaves; /* two filters */
};

/* ---- lookups ---- */

static int find_target(struct restore *r, struct buf *dir, enum kv_path_mode mode)
{
    struct kv_reply root;
    int err = backup__call(r->cmd, &(struct kv_op){.code = KV_GETATTR, .ino = FS_ROOT_INO}, &root);
    r->target = root.attr;
    if (!err) err = backup__walk(r->cmd, buf_slice(dir), mode, &r->target);
    if (err == -ENOENT && mode == KV_PATH_FIND) return 0;
    if (err && err != -ENOTDIR) return backup__restore_failed(r->cmd, err, backup__text(dir));
    if (!err && S_ISDIR(r->target.mode) && (r->target.size == 0 || r->must_empty)) return 0;
    return backup_fail(r->cmd, -EEXIST,
                       PATH_FORMAT " is not an empty directory, and restore never overwrites; name a new one with "
                                   "--to, or replace a volume with --replace",
                       dir->n ? backup__text(dir) : "/");
}

static bool is_cluster_empty(struct backup_cmd *cmd)
{
    struct kv_reply root;
    return backup__call(cmd, &(struct kv_op){.code = KV_GETATTR, .ino = FS_ROOT_INO}, &root) == 0 && !root.attr.size;
}

/* Returns whether the path may have been added to the filter before. */
static bool probe(uint64_t *filter, struct slice path, bool adds)
{
    const struct backup__path_key key = backup__key_of(path);
    uint64_t *word = &filter[key.hashes[0] % FILTER_WORDS], bits = 0;
    for (uint64_t i = 0, rest = key.hashes[1]; i < FILTER_PROBES; i++, rest /= WORD_BITS)
        bits |= UINT64_C(1) << rest % WORD_BITS;
    const bool found = (*word & bits) == bits;
    if (adds) *word |= bits;
    return found;
}

/* Returns the part of a path that is one name longer than its first `length` bytes. */
static struct slice next_prefix(struct slice path, size_t length)
{
    struct slice rest = slice_after(path, length + (length > 0));
    const struct slice name = kv_path_next(&rest);
    return slice_of(path.p, (size_t)(name.p - path.p) + name.n);
}

/* Finds an earlier member, starting at the deepest open directory above it. The caller releases the result. */
static struct backup__inode *find_restored(struct restore *r, struct slice path)
{
    const struct directory *open = (struct directory *)(r->stack.p + r->stack.n) - 1;
    while (!kv_path_contains(slice_of(r->path.p, open->path_length), path)) open--;
    struct backup__inode *at = backup__inode_hold(open->inode);
    for (struct slice prefix = slice_of(path.p, open->path_length); prefix.n < path.n && !r->cmd->err;) {
        struct backup__inode *parent = at;
        prefix = next_prefix(path, prefix.n);
        at = backup__inode_find(parent, prefix, prefix.n < path.n ? BACKUP_DIRECTORY : BACKUP_ANY_TYPE);
        backup__inode_release(parent);
    }
    return at;
}

/* ---- directories ---- */

static struct directory *current(struct restore *r) { return (struct directory *)(r->stack.p + r->stack.n) - 1; }

/* Takes over the reference. */
static void open_directory(struct restore *r, struct backup__inode *inode, struct slice path)
{
    buf_clear(&r->path);
    put_bytes(&r->path, path);
    buf_append(&r->stack, &(struct directory){inode, path.n}, sizeof(struct directory));
    backup__inode_keep_time(inode, NULL, false);
    probe(r->directories, path, true);
}

static void close_directory(struct restore *r)
{
    backup__inode_release(current(r)->inode);
    r->stack.n -= sizeof(struct directory);
    if (r->stack.n) r->path.n = current(r)->path_length;
}

/* Makes `path` the current directory. In a backup it is already open, but other archives can have any order. */
static int enter(struct restore *r, struct slice path)
{
    while (!kv_path_contains(buf_slice(&r->path), path)) close_directory(r);
    while (r->path.n < path.n && !r->cmd->err) {
        const struct slice prefix = next_prefix(path, r->path.n);
        open_directory(r, backup__inode_find(current(r)->inode, prefix, BACKUP_DIRECTORY_MADE), prefix);
    }
    return r->cmd->err;
}

static void remove_path(struct restore *r, enum kv_code code, struct slice path)
{
    struct slice parent = path;
    kv_path_last(&parent);
    if (enter(r, parent) == 0) backup__inode_remove(current(r)->inode, code, path);
}

static void remove_old_directory(void *restore, struct slice path) { remove_path(restore, KV_RMDIR, path); }

/* The archive has no rights for the directory, so it gets those of a new one. It would otherwise keep the ones that the
 * restore is to undo. */
static void reset_implied_directory(void *restore, struct slice path)
{
    struct restore *r = restore;
    struct slice above = path;
    struct fs_attr parent = r->target;
    struct kv_reply root;
    kv_path_last(&above);
    if (enter(r, path) || backup__pipeline_drain(&r->pipeline)) return;
    int err = backup__call(r->cmd, &(struct kv_op){.code = KV_GETATTR, .ino = parent.ino}, &root);
    if (!err) parent = root.attr;
    if (!err) err = backup__walk(r->cmd, above, KV_PATH_FIND, &parent);
    if (err) return (void)backup__restore_failed(r->cmd, err, backup__text(&r->path));
    backup__inode_strip(current(r)->inode, false);
    backup__inode_reset(current(r)->inode, S_IFDIR);
    backup__inode_change(current(r)->inode, &(struct kv_op){.code = KV_SETATTR,
                                                            .flags = FS_SET_MODE | FS_SET_UID | FS_SET_GID,
                                                            .mode = BACKUP_IMPLIED_MODE,
                                                            .uid = parent.uid,
                                                            .gid = parent.gid});
}

/* ---- members ---- */

/* Returns the offset after the last byte of data. */
static uint64_t restore_data(struct restore *r, struct backup__inode *inode)
{
    uint64_t end = 0;
    for (uint64_t off; backup__reader_run(r->reader, RESTORE_WRITE_BYTES, &r->data, &off); end = off + r->data.n)
        backup__inode_change(inode, &(struct kv_op){.code = KV_WRITE, .off = off, .data = buf_slice(&r->data)});
    return end;
}

static void restore_inode(struct restore *r, struct backup__inode *inode)
{
    const struct fs_attr *attr = &r->reader->member.attr;
    if (r->cmd->archive.index && backup__member_is_volume(&r->reader->member) &&
        backup__pipeline_drain(&r->pipeline) == 0)
        backup__volumes_restore(&r->volumes, &r->reader->member, backup__inode_number(inode));
    backup__inode_restore(inode, &r->reader->member, S_ISREG(attr->mode) && restore_data(r, inode) != attr->size);
}

/* The earlier member may be of either kind, or absent. This is rare, so it waits for the pipeline. */
static void remove_of_unknown_type(struct restore *r, struct backup__member *member, bool keeps_directory)
{
    struct slice path = buf_slice(&member->path), parent = path;
    struct fs_attr old = r->target;
    kv_path_last(&parent);
    if (enter(r, parent) || backup__pipeline_drain(&r->pipeline)) return;
    int err = backup__walk(r->cmd, path, KV_PATH_FIND, &old);
    if (err && err != -ENOENT) backup__restore_failed(r->cmd, err, backup__text(&member->path));
    if (!err && !(S_ISDIR(old.mode) && keeps_directory)) remove_path(r, S_ISDIR(old.mode) ? KV_RMDIR : KV_UNLINK, path);
}

/* As in tar, a member of an ordinary archive replaces an earlier one of the same name, unless both are directories. */
static void remove_earlier(struct restore *r, struct backup__member *member, bool is_directory)
{
    const struct slice path = buf_slice(&member->path);
    const bool was_leaf = probe(r->leaves, path, !is_directory);
    if (is_directory ? was_leaf : probe(r->directories, path, false))
        remove_of_unknown_type(r, member, is_directory);
    else if (was_leaf)
        remove_path(r, KV_UNLINK, path);
}

static void create_member(struct restore *r, struct backup__member *member)
{
    const struct fs_attr *attr = &member->attr;
    struct slice path = buf_slice(&member->path), parent = path;
    const struct kv_op op = backup__creation(member, kv_path_last(&parent));
    if (enter(r, parent)) return;
    if (member->hard_link) {
        struct backup__inode *source = find_restored(r, buf_slice(&member->link));
        backup__inode_release(backup__inode_link(current(r)->inode, source, op.name, path, false));
        backup__inode_release(source);
        return;
    }
    struct backup__inode *inode = S_ISREG(attr->mode) ? backup__file_begin(current(r)->inode, attr, op.name, path, NULL)
                                                      : backup__inode_create(current(r)->inode, &op, path);
    restore_inode(r, inode);
    if (S_ISREG(attr->mode)) backup__file_end(inode);
    if (!S_ISDIR(attr->mode)) return backup__inode_release(inode);
    open_directory(r, inode, path);
    backup__inode_keep_time(inode, attr, backup__member_has_xattr(member, KV_SNAPSHOT_IMPLICIT));
}

/* ---- increments ---- */

static void remove_listed(struct restore *r, const char *entry, struct buf *path)
{
    bool known = entry[0] == REMOVED_FILE || entry[0] == REMOVED_DIRECTORY;
    if (!known || !kv_path_normalize(entry + 1, path) || path->n == 0)
        return backup__source_damaged(r->reader->source, "its list of removed files is invalid");
    enum kv_code code = entry[0] == REMOVED_FILE ? KV_UNLINK : KV_RMDIR;
    const struct slice draft = backup__drafts_around(buf_slice(path), code == KV_RMDIR);
    if (draft.n && !backup__paths_have(r->drafts, draft)) return;
    if (code == KV_RMDIR && backup__old_release(&r->old, buf_slice(path))) return;
    if (code == KV_RMDIR && backup__volumes_forget(&r->volumes, buf_slice(path))) code = KV_VOLUME_DELETE;
    remove_path(r, code, buf_slice(path));
}

static const char *next_entry(const char *entry) { return entry + strlen(entry) + 1; }

/* An increment leaves out a damaged file. Its older version takes that path, so that later increments find the tree
 * that they expect. While the increment is applied, it has a temporary name in the deepest directory that has both
 * paths. */
struct kept {
    struct buf older, newer; /* the paths */
    uint64_t ino;            /* 0 unless it is held */
    char temporary[40];
};

/* Returns the directory of the temporary name. */
static struct slice kept_directory(const struct kept *file)
{
    struct slice common = buf_slice(&file->older), other = buf_slice(&file->newer);
    kv_path_last(&common);
    kv_path_last(&other);
    while (!kv_path_contains(common, other)) kv_path_last(&common);
    return common;
}

static void decline_kept(struct kept *file, struct backup_cmd *cmd)
{
    backup__warn(cmd,
                 "an increment lacks a damaged file whose volume has changed; restore without it to get " PATH_FORMAT,
                 backup__text(&file->older));
}

static int add_name(struct backup_cmd *cmd, struct fs_attr at, struct slice dir, struct slice name, uint64_t ino)
{
    int err = backup__walk(cmd, dir, KV_PATH_FIND, &at);
    struct kv_op op = {.code = KV_LINK, .ino = ino, .ino2 = at.ino, .name = name};
    return err ? err : backup__call(cmd, &op, NULL);
}

/* Gives the older version its temporary name, if an earlier archive had it. The paths are relative to `top`. */
static void hold_file(struct kept *file, struct backup_cmd *cmd, struct fs_attr top)
{
    struct fs_attr older = top;
    snprintf(file->temporary, sizeof file->temporary, ".quorumfs-kept-%016" PRIx64, io_random());
    int err = backup__walk(cmd, buf_slice(&file->older), KV_PATH_FIND, &older);
    if (!err) err = add_name(cmd, top, kept_directory(file), slice_str(file->temporary), older.ino);
    if (!err)
        file->ino = older.ino;
    else if (err == -EXDEV)
        decline_kept(file, cmd);
    else if (err != -ENOENT)
        backup__restore_failed(cmd, err, backup__text(&file->older));
}

static void place_file(struct kept *file, struct backup_cmd *cmd, struct fs_attr top)
{
    struct slice parent = buf_slice(&file->newer), name = kv_path_last(&parent);
    int err = add_name(cmd, top, parent, name, file->ino);
    if (!err)
        backup__warn(cmd, "kept the older version of a damaged file that an increment lacks: %s",
                     backup__text(&file->newer));
    else if (err == -EXDEV)
        decline_kept(file, cmd);
    else
        backup__restore_failed(cmd, err, backup__text(&file->newer));
}

/* Holds the files that the list keeps, and returns its first other entry. */
static const char *hold_kept(struct restore *r, const char *entry, const char *end)
{
    struct omap *removed =
        backup__removed_directories(slice_of(entry, entry[0] == KEPT_FROM ? (size_t)(end - entry) : 0));
    for (const char *as; !r->cmd->err && entry < end && entry[0] == KEPT_FROM && (as = next_entry(entry)) < end;
         entry = next_entry(as)) {
        struct kept file = {0};
        if (as[0] == KEPT_AS && kv_path_normalize(entry + 1, &file.older) && file.older.n &&
            kv_path_normalize(as + 1, &file.newer) && file.newer.n) {
            if (backup__paths_have(removed, kept_directory(&file)))
                decline_kept(&file, r->cmd);
            else
                hold_file(&file, r->cmd, r->target);
        } else {
            backup__source_damaged(r->reader->source, "its list of kept files is invalid");
        }
        buf_append(&r->kept, &file, sizeof file);
    }
    omap_free(removed);
    return entry;
}

/* The directories are entered so that they keep their times. */
static void place_kept(struct restore *r)
{
    for (size_t at = 0; at < r->kept.n; at += sizeof(struct kept)) {
        struct kept *file = (struct kept *)(r->kept.p + at);
        struct slice parent = buf_slice(&file->newer);
        if (file->ino) kv_path_last(&parent);
        if (file->ino && !enter(r, parent) && !backup__pipeline_drain(&r->pipeline))
            place_file(file, r->cmd, r->target);
        if (file->ino && !enter(r, kept_directory(file)))
            backup__inode_change(current(r)->inode,
                                 &(struct kv_op){.code = KV_UNLINK, .name = slice_str(file->temporary)});
        buf_free(&file->older);
        buf_free(&file->newer);
    }
    buf_free(&r->kept);
}

static void apply_removals(struct restore *r)
{
    SCOPED_BUF list = {0}, path = {0};
    struct slice bytes;
    uint64_t off;
    while (backup__reader_data(r->reader, &bytes, &off)) put_bytes(&list, bytes);
    if (!r->cmd->err) backup__carried_revise(&r->carried, r->target, &list);
    const char *start = backup__text(&list), *end = start + list.n;
    for (const char *entry = hold_kept(r, start, end); entry < end && !r->cmd->err; entry = next_entry(entry))
        remove_listed(r, entry, &path);
    enter(r, slice_str(""));
    backup__pipeline_drain(&r->pipeline);
}

static void open_target(struct restore *r)
{
    const struct fs_attr attr = {
        .uid = r->target.uid, .gid = r->target.gid, .mtime = clock_wall(io_clock(r->cmd->loop))};
    open_directory(r, backup__inode_existing(&r->pipeline, r->target.ino, slice_str("")), slice_str(""));
    backup__inode_keep_time(current(r)->inode, &attr, false);
}

/* Deletes a volume that the list of removals has emptied but does not name. That is the target, or in an increment of
 * 0.5.0 or earlier a volume whose path another one has taken. */
static void delete_volume(struct restore *r, struct slice path)
{
    struct fs_attr dir = path.n ? r->target : (struct fs_attr){.ino = FS_ROOT_INO, .mode = S_IFDIR};
    struct slice parent = path.n ? path : buf_slice(r->volumes.target), name = kv_path_last(&parent);
    while (path.n == 0 && r->stack.n) close_directory(r);
    backup__volumes_forget(&r->volumes, path);
    backup__pipeline_drain(&r->pipeline);
    int err = backup__walk(r->cmd, parent, KV_PATH_FIND, &dir);
    if (!err) err = backup__call(r->cmd, &(struct kv_op){.code = KV_VOLUME_DELETE, .ino = dir.ino, .name = name}, NULL);
    if (err) backup__restore_failed(r->cmd, err, backup__text(&r->reader->member.path));
    if (path.n) return;
    find_target(r, r->volumes.target, KV_PATH_CREATE);
    open_target(r);
}

/* ---- archives ---- */

static void restore_member(struct restore *r, struct backup__member *member)
{
    struct slice path = buf_slice(&member->path);
    const bool is_directory = S_ISDIR(member->attr.mode) && !member->hard_link;
    if (r->target.ino == FS_ROOT_INO && !r->hides_snapshots && kv_path_contains(slice_str(KV_SNAPSHOTS_NAME), path)) {
        r->hides_snapshots = true;
        backup__warn(r->cmd, "the archive's own '%s' hides the cluster's snapshots in mounts until you rename it",
                     KV_SNAPSHOTS_NAME);
    }
    if (path.n == 0 && r->cmd->archive.index) backup__quotas_collect(member, &r->quotas);
    if (!is_directory) backup__old_remove(&r->old, path, remove_old_directory, r);
    backup__old_claim(&r->old, path);
    if (is_directory && backup__drafts_around(path, true).n)
        backup__paths_add(r->drafts, backup__drafts_around(path, true));
    if (!r->reader->repeated && !r->cmd->archive.index && path.n) remove_earlier(r, member, is_directory);
    if (!r->reader->repeated && backup__volumes_outdated(&r->volumes, member)) delete_volume(r, path);
    if (r->reader->repeated) {
        struct backup__inode *inode = find_restored(r, path);
        backup__inode_restore_xattrs(inode, member);
        backup__inode_release(inode);
    } else if (!is_directory || !probe(r->directories, path, false)) {
        create_member(r, member);
    } else if (enter(r, path) == 0) {
        const bool implicit = path.n && r->cmd->archive.index && backup__member_has_xattr(member, KV_SNAPSHOT_IMPLICIT);
        backup__inode_keep_time(current(r)->inode, &member->attr, implicit);
        if (r->cmd->archive.base_id || r->cmd->restore.before_replacing)
            backup__inode_strip(current(r)->inode, !path.n && r->target.ino == r->volumes.around);
        if (path.n && r->cmd->restore.before_replacing) /* That of an interrupted undelete outlasts the stripping. */
            backup__inode_change(current(r)->inode,
                                 &(struct kv_op){.code = KV_REMOVEXATTR, .name = slice_str(UNFINISHED_XATTR)});
        backup__inode_reset(current(r)->inode, S_IFDIR);
        restore_inode(r, current(r)->inode);
    }
}

/* This waits for the first member, so that a pipe which delivers no archive changes nothing. */
static void empty_target(struct restore *r, bool is_stream)
{
    SCOPED_BUF path = backup__volumes_path(&r->volumes, slice_str("")), kept = {0};
    r->must_empty = false;
    backup__replacing_check_whole(&r->replacing);
    backup__volumes_begin(&r->volumes);
    check(r->cmd->err || r->volumes.around);
    if (r->volumes.around != r->target.ino) backup_fail(r->cmd, -ESTALE, "the volume has just been replaced");
    if (!r->cmd->err) backup__remove_files(r->cmd, r->target.ino, backup__text(&path), &kept);
    for (struct reader in = reader_of(buf_slice(&kept)); reader_left(&in);)
        probe(r->directories, get_slice32(&in), true);
    backup__old_load(&r->old, buf_slice(&kept));
    if (!is_stream) backup__old_remove_unwanted(&r->old, remove_old_directory, r);
    if (!enter(r, slice_str(""))) backup__pipeline_drain(&r->pipeline);
    if (r->cmd->restore.frees_space) backup__await_freed(r->cmd, r->target.ino);
}

/* Files show all their members here before the first change, and a stream shows each one before it is restored. */
static void admit(struct backup__observer *observer, const struct backup__reader *reader)
{
    struct restore *r = container_of(observer, struct restore, observer);
    const struct backup__member *member = &reader->member;
    if (reader->is_later_part)
        backup_fail(r->cmd, -EINVAL, "the archive is a later part of `tar --multi-volume`; extract all parts with tar");
    backup__carried_note(&r->carried, reader);
    if (!reader->repeated) backup__volumes_admit(&r->volumes, member);
    if (!r->cmd->restore.before_replacing) return;
    backup__replacing_admit(&r->replacing, reader);
    if (r->must_empty) backup__old_want(&r->old, buf_slice(&member->path), S_ISDIR(member->attr.mode));
}

/* A stream has had no preflight, so its setting for compression is restored here. */
static void extract(struct restore *r, bool is_stream, bool was_empty, bool is_last)
{
    buf_clear(&r->quotas);
    open_target(r);
    if (r->cmd->archive.base_id && backup__reader_next(r->reader)) apply_removals(r);
    while (backup__reader_next(r->reader)) {
        struct backup__member *member = &r->reader->member;
        if (is_stream && r->cmd->archive.index && member->path.n == 0 &&
            backup__member_has_xattr(member, COMPRESSION_XATTR))
            backup__compression_restore(r->cmd, was_empty);
        if (is_stream) admit(&r->observer, r->reader);
        if (!r->cmd->err && r->must_empty) empty_target(r, is_stream);
        if (is_last && (r->reader->unfinished || backup__member_lacks_exclusive_files(member)))
            backup__warn_of_unfinished(r->cmd, member->path.n ? &member->path : r->volumes.target);
        if (!r->cmd->err) restore_member(r, member);
    }
    if (r->must_empty) backup_fail(r->cmd, -ENODATA, "nothing was restored, because the archive is empty");
    place_kept(r);
    if (is_last) backup__old_remove(&r->old, slice_str(""), remove_old_directory, r);
    if (is_last) backup__old_each_implied(&r->old, reset_implied_directory, r);
    while (r->stack.n) close_directory(r);
    backup__pipeline_drain(&r->pipeline);
}

int backup_restore(struct backup_cmd *cmd, const struct backup_input *inputs, size_t count, const char *dir)
{
    SCOPED_BUF target = {0};
    struct backup__reader reader;
    struct restore r = {.cmd = cmd, .reader = &reader, .volumes = {.cmd = cmd, .target = &target, .found = omap_new()}};
    r.directories = xcalloc(FILTER_WORDS, sizeof(uint64_t));
    r.leaves = xcalloc(FILTER_WORDS, sizeof(uint64_t));
    r.carried.volumes = &r.volumes;
    r.observer.see = admit;
    r.drafts = omap_new();
    r.must_empty = cmd->restore.before_replacing;
    check(!r.must_empty || !cmd->files_only);
    if (!backup__libarchive_load(cmd) && !backup__path_argument(cmd, dir, &target))
        find_target(&r, &target, KV_PATH_FIND);
    backup__volumes_open(&r.volumes);
    r.replacing = (struct backup__replacing){.cmd = cmd, .key = &target, .root = r.target};
    bool was_empty = is_cluster_empty(cmd);
    bool is_stream = !cmd->err && !backup__preflight(cmd, inputs, count, r.target.ino, was_empty, &r.observer);
    if (!r.must_empty) backup__volumes_begin(&r.volumes);
    backup__pipeline_init(&r.pipeline, cmd, true);
    for (size_t at = 0; at < count && !cmd->err; at++) {
        uint64_t previous_id = cmd->archive.id;
        backup__reader_open(r.reader, cmd, inputs[at].fd);
        if (backup__check_order(cmd, inputs, at, previous_id) == 0 &&
            (at > 0 || r.must_empty || find_target(&r, &target, KV_PATH_CREATE) == 0))
            extract(&r, is_stream, was_empty, at + 1 == count);
        backup__reader_close(r.reader);
    }
    backup__volumes_finish(&r.volumes);
    backup__pipeline_finish(&r.pipeline);
    if (!cmd->files_only) backup__quotas_restore(cmd, buf_slice(&r.quotas), target.n == 0);
    backup__carried_report(&r.carried, r.target);
    buf_free(&r.carried.omissions);
    buf_free(&r.quotas);
    omap_free(r.volumes.found);
    omap_free(r.drafts);
    backup__old_free(&r.old);
    buf_free(&r.replacing.wrapper);
    free(r.directories);
    free(r.leaves);
    buf_free(&r.stack);
    buf_free(&r.path);
    buf_free(&r.data);
    return cmd->err;
}
