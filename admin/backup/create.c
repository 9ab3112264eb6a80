/* create.c - archives a snapshot, one page of its scan at a time. */
#include "admin/backup/changes.h"

#include <inttypes.h>
#include "admin/backup/compression.h"
#include "admin/backup/drafts.h"
#include "admin/backup/fetch.h"
#include "admin/backup/increment.h"
#include "admin/backup/quotas.h"
#include "admin/backup/unreadable.h"
#include "admin/backup/volume_fit.h"
#include "admin/backup/archive/writer.h"
#include "base/affix.h"
#include "base/format.h"
#include "kv/proto/kept.h"
#include "kv/proto/volume_snapshots.h"

struct creation {
    struct backup_cmd *cmd;
    struct buf dir;
    struct backup__tree trees[2];       /* the base of an increment, and the tree to archive */
    struct backup__increment increment; /* if cmd->since is set */
    struct buf picks;                   /* of those trees */
    struct buf members;                 /* the struct backup__member that have not been written */
    struct omap *links;                 /* inode number to u32 names still to come and the first path */
    struct omap *damaged;               /* the numbers of the inodes that have lost data */
    struct backup__fetch fetch;
    struct backup__writer *writer;
};

/* All backups of one directory in one named snapshot have the same id, so that an increment can name its base. */
static uint64_t id_of(const struct creation *c, const struct fs_snapshot *snapshot)
{
    SCOPED_BUF text = {0};
    put_i64(&text, snapshot->time);
    put_u64(&text, snapshot->index);
    put_u32(&text, snapshot->id);
    put_bytes(&text, buf_slice(&c->dir));
    uint64_t id = hash64(0, text.p, text.n);
    return max_u64(id, 1);
}

/* The older files of a volume that the newer tree omits need not be read. */
static bool take_change(void *ctx, struct fs_path_change *change)
{
    struct backup_cmd *cmd = ctx;
    if (change->below && change->before.ino == change->after.ino)
        change->below = !backup__quotas_unscheduled(cmd, change->after.ino, fs_snapshot_tag(cmd->snapshot->id));
    return true;
}

static int open_trees(struct creation *c)
{
    struct backup_cmd *cmd = c->cmd;
    if (!cmd->offline) kv_client_read_nearby(cmd->kv, KV_SMALL_READ);
    int err = backup__tree_open(cmd, cmd->snapshot, &c->trees[1]);
    if (err) return backup__read_failed(cmd, err, &c->dir);
    cmd->archive.index = c->trees[1].index;
    const int64_t time = cmd->snapshot  ? cmd->snapshot->time
                         : cmd->offline ? cmd->offline->time
                                        : clock_wall(io_clock(cmd->loop));
    cmd->archive.time_s = time > 0 ? (uint64_t)time / NS_PER_S : 0;
    cmd->archive.id = cmd->snapshot ? id_of(c, cmd->snapshot) : io_random();
    c->fetch.session = c->trees[1].handle;
    if (!cmd->since) {
        backup__tree_follow(cmd, &c->trees[1]);
        return 0;
    }
    cmd->archive.base_id = id_of(c, cmd->since);
    backup__tree_open(cmd, cmd->since, &c->trees[0]);
    const struct backup__selector selector = {
        .all_volumes = true, .whole_links = true, .wants = take_change, .ctx = cmd};
    backup__select_changes(cmd, c->trees, &c->dir, &selector, &c->picks);
    backup__increment_plan(&c->increment, cmd, c->trees, &c->dir);
    c->trees[1].farthest = PICK_ANCESTOR;
    return cmd->err;
}

static uint64_t estimate_size(struct creation *c)
{
    SCOPED_BUF data = {0};
    struct kv_statfs statfs = {0};
    if (c->cmd->since || c->dir.n) return c->increment.bytes;
    if (c->cmd->snapshot) return c->cmd->snapshot->bytes;
    if (!backup__ask(c->cmd, &(struct kv_op){.code = KV_STATFS}, NULL, &data))
        kv_statfs_decode(buf_slice(&data), &statfs);
    return statfs.used.bytes;
}

/* ---- choosing members ---- */

/* Turns every name of an inode but the first into a hard link. */
static void resolve_link(struct creation *c, struct backup__member *member)
{
    struct slice key = slice_of(&member->attr.ino, sizeof member->attr.ino), stored;
    SCOPED_BUF row = {0};
    member->hard_link = omap_get(c->links, key, &stored);
    uint32_t left = (member->hard_link ? load_u32(stored.p) : member->attr.nlink) - 1;
    if (member->hard_link) {
        member->link.n = member->xattrs.n = member->ranges.n = 0;
        buf_append(&member->link, stored.p + sizeof left, stored.n - sizeof left);
    }
    put_u32(&row, left);
    put_bytes(&row, buf_slice(member->hard_link ? &member->link : &member->path));
    if (row.n > OMAP_VALUE_MAX)
        backup__read_failed(c->cmd, -ENAMETOOLONG, &member->path);
    else if (left)
        omap_put(c->links, key, buf_slice(&row));
    else
        omap_del(c->links, key);
}

static void take_member(struct creation *c, struct backup__member *member)
{
    if (member->path.n == 0 && !S_ISDIR(member->attr.mode)) backup__read_failed(c->cmd, -ENOTDIR, &c->dir);
    if (c->cmd->since && !backup__increment_has(&c->increment, buf_slice(&member->path))) return;
    if (member->attr.nlink > 1 && !S_ISDIR(member->attr.mode)) resolve_link(c, member);
    buf_append(&c->members, member, sizeof *member);
    *member = (struct backup__member){0};
}

/* ---- damaged files ---- */

/* A stream cannot take back a member that it has begun, so the files are read once beforehand. */
static void find_damaged(struct creation *c) { backup__find_damaged(c->cmd, c->trees[1], &c->members, c->damaged); }

static bool is_damaged(const struct creation *c, const struct backup__member *member)
{
    return backup__has_inode(c->damaged, member);
}

static void check_members(struct creation *c)
{
    struct backup__member *members = (struct backup__member *)c->members.p;
    size_t count = c->members.n / sizeof *members;
    find_damaged(c);
    for (size_t i = 0; i < count; i++) backup__member_free(&members[i]);
    buf_clear(&c->members);
}

/* The list at the start of an increment depends on which files are damaged. */
static void check_increment(struct creation *c)
{
    struct backup__scan scan;
    backup__scan_open(&scan, c->cmd, c->trees[1], &c->dir);
    for (uint64_t page = 1; backup__drafts_skip(&scan); page = scan.pages) {
        if (scan.pages != page) check_members(c);
        take_member(c, &scan.member);
    }
    check_members(c);
    backup__scan_close(&scan);
    omap_free(c->links);
    c->links = omap_new();
    if (omap_count(c->damaged) && !c->cmd->err)
        backup__increment_keep(&c->increment, c->cmd, c->trees, &c->dir, c->damaged);
}

/* An increment does not know what its base has left out. A new ctime makes it try the file again. */
static void mark_for_next_increment(struct creation *c, struct backup__member *member)
{
    struct kv_op touch = {.code = KV_SETATTR, .ino = member->attr.ino, .flags = FS_SET_CTIME};
    int err = backup__call(c->cmd, &touch, NULL);
    if (err && err != -ENOENT && err != -ESTALE)
        backup__warn(c->cmd,
                     "cannot mark " PATH_FORMAT " for the next increment: %s; make a full backup if its data returns",
                     backup__text(&member->path), err_text(err));
}

static void leave_out(struct creation *c, struct backup__member *member)
{
    c->cmd->damaged++;
    if (c->cmd->err) return;
    if (c->cmd->offline) return c->cmd->offline->left_out(c->cmd->offline, buf_slice(&member->path));
    backup__warn(c->cmd, "left out, because it has lost data: %s", backup__text(&member->path));
    if (c->cmd->snapshot && !member->hard_link) mark_for_next_increment(c, member);
}

/* ---- writing ---- */

static void write_member(struct creation *c, struct backup__member *member)
{
    struct slice bytes;
    for (uint64_t left = backup__writer_begin(c->writer, member); left && !c->cmd->err; left -= bytes.n) {
        int err = backup__fetch_next(&c->fetch, left, &bytes);
        if (err) {
            backup__read_failed(c->cmd, err, &member->path);
            return;
        }
        backup__writer_data(c->writer, bytes);
        c->cmd->progress.bytes += bytes.n;
    }
    backup__writer_end(c->writer, member);
    c->cmd->progress.entries++;
}

static void write_members(struct creation *c)
{
    struct backup__member *members = (struct backup__member *)c->members.p;
    size_t count = c->members.n / sizeof *members;
    if (c->cmd->archive.skip_damaged && !c->cmd->since) find_damaged(c);
    for (size_t i = 0; i < count; i++)
        if (!is_damaged(c, &members[i])) backup__fetch_add(&c->fetch, buf_slice(&members[i].ranges));
    for (size_t i = 0; i < count; i++) {
        if (S_ISSOCK(members[i].attr.mode))
            c->cmd->archive.sockets++;
        else if (is_damaged(c, &members[i]))
            leave_out(c, &members[i]);
        else if (!c->cmd->err)
            write_member(c, &members[i]);
        backup__member_free(&members[i]);
    }
    buf_clear(&c->members);
}

static void write_removals(struct creation *c)
{
    struct slice list = buf_slice(&c->increment.removed);
    struct backup__member member = {
        .attr = {.mode = S_IFREG | S_IRUSR | S_IWUSR, .size = list.n, .mtime = c->cmd->snapshot->time}};
    put_bytes(&member.path, slice_str(INCREMENT_LIST_NAME));
    if (list.n) buf_append(&member.ranges, &(struct kv_file_range){.len = list.n}, sizeof(struct kv_file_range));
    if (backup__writer_begin(c->writer, &member)) backup__writer_data(c->writer, list);
    backup__writer_end(c->writer, &member);
    backup__member_free(&member);
}

static void pass_warning(void *cmd, const char *text) { backup__warn(cmd, "%s", text); }

static void warn_of_kept_pages(struct creation *c)
{
    SCOPED_BUF list = {0};
    backup__list_kept_pages(c->cmd, buf_slice(&c->dir), &list);
    kv_kept_explain(buf_slice(&list), "this backup", pass_warning, c->cmd);
}

static bool is_in_unfinished_volume(struct backup_cmd *cmd, const struct backup__member *top)
{
    const uint64_t tag = cmd->snapshot ? fs_snapshot_tag(cmd->snapshot->id) : 0;
    struct fs_volume_settings around;
    if (backup__member_is_volume(top) || !backup__settings_of(cmd, top->attr.ino | tag, &around)) return false;
    const struct fs_attr root = {.ino = around.volume.id, .mode = S_IFDIR, .has_xattr = true};
    return cmd->snapshot ? backup_unfinished(cmd, cmd->snapshot, &root) != 0 : around.volume.unfinished;
}

static void describe_top(struct creation *c, struct backup__member *top)
{
    SCOPED_BUF time = {0}, origin = {0};
    buf_printf(&time, "%" PRIu64, c->cmd->archive.time_s);
    backup__member_add_xattr(top, slice_str(TIME_XATTR), buf_slice(&time));
    backup__put_identity(&origin, &top->attr);
    struct slice path = buf_slice(&c->dir), former = path;
    const bool is_deleted = slice_starts_with(kv_path_next(&former), slice_str(KV_DELETED_VOLUME));
    backup__put_absolute(&origin, is_deleted ? former : path, slice_str(""));
    backup__member_add_xattr(top, slice_str(ORIGIN_XATTR), buf_slice(&origin));
    if (is_in_unfinished_volume(c->cmd, top))
        backup__member_add_xattr(top, slice_str(IN_UNFINISHED_XATTR), slice_str("1"));
}

/* Of the excluded volumes, backup__quotas_describe() leaves only those with --no-snapshots. */
static void describe_excluded(struct creation *c, struct backup__member *volume)
{
    if (volume->attr.size) backup__member_add_xattr(volume, slice_str(EMPTIED_XATTR), slice_str("1"));
    if (volume->path.n)
        backup__warn(c->cmd, "the volume " PATH_FORMAT " is empty in this backup, because snapshots leave it out",
                     backup__text(&volume->path));
    else
        backup_fail(c->cmd, -ENODATA,
                    "no snapshot has the files of the volume '/%.400s'; back it up without --snapshot",
                    backup__text(&c->dir));
}

static void write_tree(struct creation *c, int fd, bool compress)
{
    struct backup__scan scan;
    warn_of_kept_pages(c);
    c->cmd->progress.total_bytes = estimate_size(c);
    c->writer = backup__writer_open(c->cmd, fd, compress);
    if (c->cmd->since && c->cmd->archive.skip_damaged) check_increment(c);
    if (c->cmd->since) write_removals(c);
    backup__scan_open(&scan, c->cmd, c->trees[1], &c->dir);
    for (uint64_t page = 1; backup__drafts_skip(&scan); page = scan.pages) {
        if (scan.pages != page) write_members(c);
        if (backup__member_is_unscheduled(&scan.member)) backup__warn_of_omitted(c->cmd, &scan.member.path);
        backup__quotas_describe(c->cmd, &scan.member);
        if (c->cmd->snapshot && backup__member_is_excluded(&scan.member)) describe_excluded(c, &scan.member);
        backup__compression_describe(c->cmd, &scan.member);
        if (!scan.member.path.n) describe_top(c, &scan.member);
        if (backup__member_is_unfinished(&scan.member))
            backup__warn_of_unfinished(c->cmd, scan.member.path.n ? &scan.member.path : &c->dir);
        take_member(c, &scan.member);
    }
    write_members(c);
    backup__scan_close(&scan);
    backup__writer_close(c->writer);
}

int backup_create(struct backup_cmd *cmd, const char *dir, int fd, bool compress)
{
    if (backup__libarchive_load(cmd)) return cmd->err;
    struct creation c = {.cmd = cmd, .links = omap_new(), .damaged = omap_new(), .fetch.cmd = cmd};
    cmd->action = "back up";
    if (backup__path_argument(cmd, dir, &c.dir) == 0 && open_trees(&c) == 0) write_tree(&c, fd, compress);
    backup__fetch_free(&c.fetch);
    backup__increment_free(&c.increment);
    backup__picks_free(&c.picks);
    omap_free(c.links);
    omap_free(c.damaged);
    buf_free(&c.members);
    buf_free(&c.dir);
    return cmd->err;
}
