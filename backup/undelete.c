/* undelete.c - copies a file or tree from a snapshot into the current tree, sharing its data.
 *
 * Every object is created exclusively. Where a directory exists already, it keeps its attributes and its entries, and
 * it gets those that it lacks. */
#include "backup/pipeline.h"
#include "backup/scan.h"

struct directory {
    struct backup__inode *inode;
    size_t path_length;
    int64_t mtime;
    bool existed, implicit;
};

struct undelete {
    struct backup_job *job;
    struct backup__pipeline pipeline;
    uint64_t tag;
    struct buf from, to;
    struct buf stack;    /* struct directory, from the root down to the current one */
    struct buf skipped;  /* a directory of the snapshot whose name now belongs to something else */
    struct buf shown;    /* the path in the current tree of the object being restored */
    struct omap *copies; /* from an inode with several names to the number of its copy */
};

static struct directory *current(struct undelete *u) { return (struct directory *)(u->stack.p + u->stack.n) - 1; }

static int look_up(struct undelete *u, uint64_t dir, struct slice name, struct fs_attr *out)
{
    struct kv_reply reply;
    int err = backup__call(u->job, &(struct kv_op){.code = KV_LOOKUP, .ino = dir, .name = name}, &reply);
    *out = reply.attr;
    return err;
}

static void close_directory(struct undelete *u)
{
    struct directory *dir = current(u);
    struct kv_op op = {
        .code = KV_SETATTR, .flags = FS_SET_MTIME | (dir->implicit ? FS_SET_IMPLICIT : 0), .mtime = dir->mtime};
    if (!dir->existed) backup__inode_change(dir->inode, &op);
    backup__inode_release(dir->inode);
    u->stack.n -= sizeof *dir;
}

static void open_directory(struct undelete *u, struct backup__inode *inode, const struct backup__member *member,
                           bool existed)
{
    struct directory dir = {inode, member->path.n, member->attr.mtime, existed,
                            backup__member_has_xattr(member, KV_SNAPSHOT_IMPLICIT)};
    buf_append(&u->stack, &dir, sizeof dir);
}

static void copy_object(struct undelete *u, struct backup__member *member, struct slice name)
{
    const struct fs_attr *attr = &member->attr;
    struct slice key = slice_of(&attr->ino, sizeof attr->ino), copy;
    member->hard_link = omap_get(u->copies, key, &copy);
    struct kv_op op = backup__creation(member, name, member->hard_link ? load_u64(copy.p) : 0);
    struct backup__inode *inode = backup__inode_create(current(u)->inode, &op, buf_slice(&u->shown));
    u->job->progress.entries++;
    if (!member->hard_link && S_ISREG(attr->mode) && attr->size) {
        backup__inode_change(inode,
                             &(struct kv_op){.code = KV_COPY_RANGE, .ino = attr->ino | u->tag, .len = attr->size});
        u->job->progress.bytes += attr->size;
    }
    if (!member->hard_link) backup__inode_restore(inode, member, false);
    if (backup__member_is_volume(member))
        backup__warn(u->job,
                     PATH_FORMAT " was a volume, but is restored as a plain directory. To get a volume, create one and "
                                 "name it with --to",
                     backup__text(&u->shown));
    if (S_ISDIR(attr->mode)) return open_directory(u, inode, member, false);
    if (!member->hard_link && attr->nlink > 1 && backup__pipeline_drain(&u->pipeline) == 0) {
        uint64_t ino = backup__inode_number(inode);
        omap_put(u->copies, key, slice_of(&ino, sizeof ino));
    }
    backup__inode_release(inode);
}

static void keep_existing(struct undelete *u, const struct backup__member *member, const struct fs_attr *existing)
{
    if (S_ISDIR(member->attr.mode) && S_ISDIR(existing->mode))
        return open_directory(u, backup__inode_existing(&u->pipeline, existing->ino, buf_slice(&u->shown)), member,
                              true);
    if (member->path.n == 0)
        backup_fail(u->job, -EEXIST, PATH_FORMAT " exists, and undelete never overwrites; name another path with --to",
                    backup__text(&u->shown));
    u->job->kept++;
    buf_clear(&u->skipped);
    put_bytes(&u->skipped, buf_slice(&member->path));
}

static void restore_object(struct undelete *u, struct backup__member *member)
{
    struct fs_attr existing = {.ino = FS_ROOT_INO, .mode = S_IFDIR};
    struct slice parent = buf_slice(&member->path);
    if (u->skipped.n && kv_path_contains(buf_slice(&u->skipped), parent)) return;
    if (parent.n) kv_path_last(&parent);
    while (current(u)->path_length > parent.n) close_directory(u);
    buf_clear(&u->shown);
    put_u8(&u->shown, '/');
    put_bytes(&u->shown, buf_slice(&u->to));
    if (u->to.n && member->path.n) put_u8(&u->shown, '/');
    put_bytes(&u->shown, buf_slice(&member->path));
    struct slice path = buf_slice(&u->shown), name = kv_path_last(&path);
    int err = current(u)->existed ? 0 : -ENOENT;
    if (!err && name.n) err = look_up(u, backup__inode_number(current(u)->inode), name, &existing);
    if (err == -ENOENT)
        copy_object(u, member, name);
    else if (err)
        backup__restore_failed(u->job, err, backup__text(&u->shown));
    else
        keep_existing(u, member, &existing);
}

/* Recreates one directory above the target with all its attributes. Its mode alone could grant more than its ACL did.
 */
static void copy_parent(struct undelete *u, struct backup__tree tree, struct slice name)
{
    struct backup__scan scan;
    backup__scan_open(&scan, u->job, tree, &u->shown);
    if (backup__scan_next(&scan)) copy_object(u, &scan.member, name);
    backup__scan_close(&scan);
}

/* Opens the directories above the target. Missing ones are recreated only if the target is the original path. */
static int open_parents(struct undelete *u, struct backup__tree tree)
{
    const struct backup__member top = {0};
    struct slice path = buf_slice(&u->to);
    if (path.n) kv_path_last(&path);
    open_directory(u, backup__inode_existing(&u->pipeline, FS_ROOT_INO, slice_str("/")), &top, true);
    while (path.n && !u->job->err) {
        struct fs_attr attr;
        struct slice name = kv_path_next(&path);
        if (u->shown.n) put_u8(&u->shown, '/');
        put_bytes(&u->shown, name);
        int err = current(u)->existed ? look_up(u, backup__inode_number(current(u)->inode), name, &attr) : -ENOENT;
        if (err == 0)
            open_directory(u, backup__inode_existing(&u->pipeline, attr.ino, buf_slice(&u->shown)), &top, true);
        else if (err != -ENOENT)
            backup__restore_failed(u->job, err, backup__text(&u->to));
        else if (slice_eq(buf_slice(&u->from), buf_slice(&u->to)))
            copy_parent(u, tree, name);
        else
            backup_fail(u->job, err,
                        "the cluster has no directory " PATH_FORMAT
                        "; --to needs a path in an existing directory of a mount",
                        backup__text(&u->shown));
    }
    return u->job->err;
}

static void restore_tree(struct undelete *u)
{
    struct backup__scan scan;
    struct backup__tree tree;
    backup__tree_open(u->job, u->job->snapshot, &tree);
    backup__pipeline_init(&u->pipeline, u->job);
    if (open_parents(u, tree) == 0) {
        backup__scan_open(&scan, u->job, tree, &u->from);
        while (backup__scan_next(&scan)) restore_object(u, &scan.member);
        backup__scan_close(&scan);
    }
    while (u->stack.n) close_directory(u);
    backup__pipeline_finish(&u->pipeline);
}

int backup_undelete(struct backup_job *job, const char *from, const char *to)
{
    struct undelete u = {.job = job, .tag = fs_snapshot_tag(job->snapshot->id), .copies = omap_new()};
    job->action = "restore";
    if (backup__path_argument(job, from, &u.from) == 0 && backup__path_argument(job, to, &u.to) == 0) restore_tree(&u);
    omap_free(u.copies);
    buf_free(&u.from);
    buf_free(&u.to);
    buf_free(&u.stack);
    buf_free(&u.skipped);
    buf_free(&u.shown);
    return job->err;
}

int backup_find(struct backup_job *job, const struct fs_snapshot *snapshot, const char *path, struct fs_attr *out)
{
    struct backup__request request = {0};
    struct kv_scan_record record = {0};
    struct buf name = {0};
    int err = backup__path_argument(job, path, &name);
    if (!err) {
        backup__start(job, &request,
                      &(struct kv_op){
                          .code = KV_SNAPSHOT_SCAN, .off = KV_SNAPSHOT_NAMED | snapshot->id, .name = buf_slice(&name)});
        err = backup__finish(job, &request);
    }
    struct reader in = reader_of(request.reply.data);
    if (!err && !kv_scan_record_next(&in, &record)) err = QE_FRAME;
    *out = record.attr;
    job->action = "find";
    if (err == -ENOTDIR || err == -ESTALE) err = -ENOENT;
    if (err && err != -ENOENT) backup__read_failed(job, err, &name);
    buf_free(&request.data);
    buf_free(&name);
    return err;
}
