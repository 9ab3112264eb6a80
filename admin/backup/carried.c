/* carried.c - see carried.h. */
#include "admin/backup/carried.h"

#include <inttypes.h>
#include <stdio.h>

#include "admin/backup/increment.h"
#include "admin/backup/pipeline.h"
#include "base/format.h"

#define LISTING_BYTES ((uint64_t)256 * KIB)
#define ASIDE_FORMAT  "kept-volume-%016" PRIx64

struct omission {
    bool is_new;
    struct slice path;
};

void backup__carried_note(struct backup__carried *c, const struct backup__reader *reader)
{
    struct slice value = {0};
    c->last = reader->cmd->archive.id;
    if (!reader->omitted) return;
    put_u64(&c->omissions, c->last);
    put_u8(&c->omissions,
           backup__member_get_xattr(&reader->member, OMITTED_XATTR, &value) && slice_eq(value, slice_str(OMITTED_NEW)));
    put_slice32(&c->omissions, buf_slice(&reader->member.path));
}

static struct reader all_omissions(const struct backup__carried *c) { return reader_of(buf_slice(&c->omissions)); }

static bool next_omission(struct reader *in, uint64_t archive, struct omission *out)
{
    while (reader_left(in)) {
        const uint64_t id = get_u64(in);
        out->is_new = get_u8(in);
        out->path = get_slice32(in);
        if (id == archive) return true;
    }
    return false;
}

/* ---- increments ---- */

static bool is_within(const struct omap *dirs, struct slice path)
{
    for (; omap_count(dirs) && path.n; kv_path_last(&path))
        if (backup__paths_have(dirs, path)) return true;
    return backup__paths_have(dirs, slice_str(""));
}

/* Adds the volumes whose files stay where they are to `spared`. Returns whether another one may have moved. */
static bool find_spared(const struct backup__carried *c, struct slice list, struct omap *spared)
{
    struct omap *removed = backup__removed_directories(list);
    struct reader in = all_omissions(c);
    bool may_have_moved = false;
    for (struct omission o; next_omission(&in, c->volumes->cmd->archive.id, &o);) {
        if (o.is_new) continue;
        if (backup__volumes_have(c->volumes, o.path) && !backup__paths_have(removed, o.path))
            backup__paths_add(spared, o.path);
        else
            may_have_moved = true;
    }
    omap_free(removed);
    return may_have_moved;
}

/* Returns false if the volume has no files to keep. */
static bool set_aside(struct backup__carried *c, struct fs_attr top, struct slice path)
{
    char name[sizeof "kept-volume-0123456789abcdef"];
    struct backup_cmd *cmd = c->volumes->cmd;
    SCOPED_BUF from = backup__volumes_path(c->volumes, path);
    struct slice parent = path;
    struct fs_attr dir = top;
    snprintf(name, sizeof name, ASIDE_FORMAT, hash64(cmd->archive.id, path.p, path.n));
    struct kv_op rename = {.code = KV_RENAME,
                           .name = kv_path_last(&parent),
                           .ino2 = top.ino,
                           .name2 = slice_str(name),
                           .flags = FS_RENAME_NOREPLACE};
    int err = backup__walk(cmd, parent, KV_PATH_FIND, &dir);
    rename.ino = dir.ino;
    if (!err) err = backup__walk(cmd, rename.name, KV_PATH_FIND, &dir);
    const bool has_files = !err && dir.size;
    if (has_files) err = backup__call(cmd, &rename, NULL);
    if (err) backup__restore_failed(cmd, err, backup__text(&from));
    if (has_files && !err) {
        backup__volumes_move(c->volumes, path, rename.name2);
        backup__warn(cmd,
                     "the volume " PATH_FORMAT " is gone in an increment, but may have been renamed to one that the "
                     "increment omits; its earlier files are in '%s' at the top of the target",
                     backup__text(&from), name);
    }
    return has_files;
}

/* Appends the entries of a directory to `list`, and the number and path of each subdirectory to `queue`. */
static void list_directory(struct backup_cmd *cmd, uint64_t dir, struct buf *path, struct buf *list, struct buf *queue)
{
    SCOPED_BUF page = {0}, after = {0};
    struct fs_attr attr;
    for (struct kv_reply reply = {0}; !reply.off && !cmd->err;) {
        const struct kv_op op = {.code = KV_READDIR, .ino = dir, .name = buf_slice(&after), .len = LISTING_BYTES};
        const int err = backup__ask(cmd, &op, &reply, &page);
        if (err < 0) backup__restore_failed(cmd, err, backup__text(path));
        struct reader in = reader_of(reply.data);
        for (struct slice name; err >= 0 && kv_dirent_next(&in, &name, &attr);) {
            SCOPED_BUF child = backup__joined(buf_slice(path), name);
            backup__list_add(list, S_ISDIR(attr.mode) ? REMOVED_DIRECTORY : REMOVED_FILE, buf_slice(&child));
            if (S_ISDIR(attr.mode)) {
                put_u64(queue, attr.ino);
                put_slice32(queue, buf_slice(&child));
            }
            buf_clear(&after);
            put_bytes(&after, name);
        }
    }
}

/* Appends everything below a directory to `list`, with each directory before its entries. */
static void list_tree(struct backup_cmd *cmd, struct fs_attr at, struct slice top, struct buf *list)
{
    SCOPED_BUF queue = {0}, path = {0};
    put_bytes(&path, top);
    int err = backup__walk(cmd, top, KV_PATH_FIND, &at);
    if (err) backup__restore_failed(cmd, err, backup__text(&path));
    list_directory(cmd, at.ino, &path, list, &queue);
    for (size_t done = 0; done < queue.n && !cmd->err;) {
        struct reader in = reader_of(slice_after(buf_slice(&queue), done));
        const uint64_t dir = get_u64(&in);
        buf_clear(&path);
        put_bytes(&path, get_slice32(&in));
        done = queue.n - reader_left(&in);
        list_directory(cmd, dir, &path, list, &queue);
    }
}

/* The increment was made against an empty view of these volumes, so it cannot list what they have in the target. */
static struct buf list_superseded(const struct backup__carried *c, struct fs_attr top, const struct omap *spared)
{
    struct backup_cmd *cmd = c->volumes->cmd;
    struct reader in = all_omissions(c);
    struct buf list = {0};
    for (struct omission o; next_omission(&in, cmd->archive.base_id, &o);)
        if (!backup__paths_have(spared, o.path)) list_tree(cmd, top, o.path, &list);
    backup__list_reverse(&list);
    return list;
}

void backup__carried_revise(struct backup__carried *c, struct fs_attr top, struct buf *list)
{
    if (!c->omissions.n) return;
    struct omap *spared = omap_new();
    struct reader last = all_omissions(c);
    struct slice rest = buf_slice(list), path;
    const bool sets_aside = find_spared(c, rest, spared) && next_omission(&last, c->last, &(struct omission){0});
    for (uint8_t kind; sets_aside && backup__list_next(&rest, &kind, &path);)
        if (kind == REMOVED_DIRECTORY && path.n && backup__volumes_have(c->volumes, path) && set_aside(c, top, path))
            backup__paths_add(spared, path);
    struct buf revised = {0}, removals = list_superseded(c, top, spared);
    rest = buf_slice(list);
    for (uint8_t kind; backup__list_next(&rest, &kind, &path);) {
        if (kind == KEPT_FROM || kind == KEPT_AS)
            backup__list_add(&revised, kind, path);
        else if (!is_within(spared, path))
            backup__list_add(&removals, kind, path);
    }
    put_bytes(&revised, buf_slice(&removals));
    buf_free(&removals);
    buf_free(list);
    *list = revised;
    omap_free(spared);
}

void backup__carried_report(const struct backup__carried *c, struct fs_attr top)
{
    struct backup_cmd *cmd = c->volumes->cmd;
    struct reader in = all_omissions(c);
    for (struct omission o; !cmd->err && next_omission(&in, c->last, &o); cmd->omitted++) {
        struct kv_reply now;
        struct fs_attr dir = top;
        SCOPED_BUF path = backup__volumes_path(c->volumes, o.path);
        const bool has_files = backup__walk(cmd, o.path, KV_PATH_FIND, &dir) == 0 &&
                               backup__call(cmd, &(struct kv_op){.code = KV_GETATTR, .ino = dir.ino}, &now) == 0 &&
                               now.attr.size;
        backup__warn(cmd, "the volume " PATH_FORMAT " %s, because the %s was made from a scheduled snapshot",
                     backup__text(&path), has_files ? "has the files of an earlier archive" : "is empty",
                     cmd->archive.base_id ? "last increment" : "backup");
    }
}
