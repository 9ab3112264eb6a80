/* pipeline.c - see pipeline.h. */
#include "backup/pipeline.h"

#include <stdlib.h>

#define CHANGES_MAX      ((size_t)4 * KV_WINDOW)
#define PROTECTION_BYTES (sizeof(uint64_t) + sizeof(uint8_t))
#define BYTES_MAX        ((size_t)12 * MIB)

struct backup__inode {
    struct backup__pipeline *pipeline;
    uint64_t ino; /* 0: not known yet */
    bool copying; /* A copy may take several requests, so later changes wait for it. */
    struct list waiting;
    unsigned refs;
    uint8_t final_flags;
    char path[];
};

struct change {
    struct list link; /* pipeline.sent or inode.waiting */
    struct kv_call call;
    struct backup__inode *inode, *created;
    struct buf encoded; /* the operation, while it waits */
    size_t bytes;
};

int backup__restore_failed(struct backup_job *job, int err, const char *path)
{
    const char *cause = err_text(err);
    if (err == -EEXIST) cause = "a file of that name exists already, and restore never overwrites";
    if (err == -ENOTEMPTY) cause = "the archive also has a directory of that name, which is not empty";
    if (err == -ENOTDIR) cause = "its path goes through a file or through a symlink, which could leave the target";
    if (err == -EROFS) cause = "this identity is read-only; use one with the role read-write";
    return backup_fail(job, err, "cannot restore " PATH_FORMAT ": %s", path[0] ? path : ".", cause);
}

/* ---- inodes ---- */

struct backup__inode *backup__inode_existing(struct backup__pipeline *p, uint64_t ino, struct slice path)
{
    size_t length = min_u64(path.n, BACKUP_MESSAGE_MAX);
    struct backup__inode *inode = xcalloc(1, sizeof *inode + length + 1);
    inode->pipeline = p;
    inode->ino = ino;
    inode->refs = 1;
    list_init(&inode->waiting);
    if (length) memcpy(inode->path, path.p, length);
    return inode;
}

void backup__inode_release(struct backup__inode *inode)
{
    if (!inode || --inode->refs) return;
    if (inode->final_flags) {
        put_u64(&inode->pipeline->protections, inode->ino);
        put_u8(&inode->pipeline->protections, inode->final_flags);
    }
    free(inode);
}

/* ---- changes ---- */

static void on_reply(struct kv_call *call, const struct kv_reply *reply);

static void send_change(struct change *change, const struct kv_op *op)
{
    struct backup__inode *inode = change->inode;
    change->call = (struct kv_call){.op = *op, .done = on_reply, .arg = change};
    inode->copying = op->code == KV_COPY_RANGE;
    if (op->code == KV_LINK || op->code == KV_COPY_RANGE)
        change->call.op.ino2 = inode->ino;
    else
        change->call.op.ino = inode->ino;
    list_push_back(&inode->pipeline->sent, &change->link);
    backup__send(inode->pipeline->job, &change->call);
}

static void submit(struct backup__inode *inode, const struct kv_op *op, struct backup__inode *created)
{
    struct backup__pipeline *p = inode->pipeline;
    if (p->job->err) return;
    struct change *change = xmalloc(sizeof *change);
    *change = (struct change){.inode = inode, .created = created, .bytes = op->data.n + op->name.n + op->name2.n};
    list_init(&change->link);
    inode->refs++;
    if (created) created->refs++;
    p->changes++;
    p->bytes += change->bytes;
    if (inode->ino && !inode->copying) {
        send_change(change, op);
    } else {
        kv_op_encode(op, &change->encoded, NULL);
        list_push_back(&inode->waiting, &change->link);
    }
}

/* After a failure, it also drops the changes that waited for this one. */
static void free_change(struct change *change)
{
    struct backup__pipeline *p = change->inode->pipeline;
    struct backup__inode *subject = change->created ? change->created : change->inode;
    for (struct list *link; p->job->err && (link = list_pop_front(&subject->waiting));)
        free_change(container_of(link, struct change, link));
    p->changes--;
    p->bytes -= change->bytes;
    backup__inode_release(change->inode);
    backup__inode_release(change->created);
    buf_free(&change->encoded);
    free(change);
}

static struct kv_op flags_op(uint8_t flags)
{
    return (struct kv_op){.code = KV_SETFLAGS, .flags = flags, .mode = FS_FLAGS_ALL};
}

static void drop_inherited(struct backup__inode *inode, bool flags, bool acls)
{
    struct kv_op op = flags_op(0);
    op.mode = FS_FLAGS_INHERITED;
    if (flags) submit(inode, &op, NULL);
    if (!acls) return;
    submit(inode, &(struct kv_op){.code = KV_REMOVEXATTR, .name = slice_str(FS_XATTR_ACL_ACCESS)}, NULL);
    submit(inode, &(struct kv_op){.code = KV_REMOVEXATTR, .name = slice_str(FS_XATTR_ACL_DEFAULT)}, NULL);
}

void backup__inode_reset(struct backup__inode *inode)
{
    if (kv_client_extended(inode->pipeline->job->kv)) drop_inherited(inode, true, true);
}

static void send_waiting(struct backup__inode *inode)
{
    struct kv_op op;
    for (struct list *link; !inode->copying && (link = list_pop_front(&inode->waiting));) {
        struct change *change = container_of(link, struct change, link);
        check(kv_op_decode(buf_slice(&change->encoded), &op) == 0);
        send_change(change, &op);
        buf_free(&change->encoded);
    }
}

static void on_created(struct backup__inode *inode, const struct fs_attr *attr)
{
    inode->ino = attr->ino;
    drop_inherited(inode, attr->flags != 0, attr->has_xattr);
    send_waiting(inode);
}

static void on_copied(struct backup__inode *inode, struct kv_op rest, uint64_t copied)
{
    inode->copying = false;
    rest.off2 = rest.off += copied;
    rest.len -= copied;
    if (rest.len && copied) submit(inode, &rest, NULL);
    send_waiting(inode);
}

static void on_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct change *change = call->arg;
    struct backup__inode *subject = change->created ? change->created : change->inode;
    struct backup_job *job = subject->pipeline->job;
    bool removed_since = call->op.code == KV_SETFLAGS && reply->status == -ENOENT; /* by an increment */
    if (reply->status < 0 && !removed_since) backup__restore_failed(job, reply->status, subject->path);
    if (call->op.code == KV_MKNOD && !job->err) on_created(subject, &reply->attr);
    if (call->op.code == KV_COPY_RANGE && !job->err) on_copied(subject, call->op, reply->off);
    job->changed |= reply->status != -EROFS;
    list_remove(&change->link);
    free_change(change);
    io_loop_stop(job->loop);
}

static void admit(struct backup__inode *inode, const struct kv_op *op, struct backup__inode *created)
{
    struct backup__pipeline *p = inode->pipeline;
    if (op->data.n + op->name.n + op->name2.n > KV_DATA_MAX) backup__restore_failed(p->job, -E2BIG, inode->path);
    while ((p->changes >= CHANGES_MAX || p->bytes >= BYTES_MAX) && !p->job->err) io_loop_run(p->job->loop);
    submit(inode, op, created);
}

void backup__inode_change(struct backup__inode *inode, const struct kv_op *op) { admit(inode, op, NULL); }

struct backup__inode *backup__inode_create(struct backup__inode *parent, const struct kv_op *op, struct slice path)
{
    struct backup__inode *inode = backup__inode_existing(parent->pipeline, 0, path);
    admit(parent, op, inode);
    return inode;
}

static void set_flags(struct backup__inode *inode, uint8_t flags)
{
    struct kv_op op = flags_op(flags);
    if (flags & FS_FLAGS_PROTECTING)
        inode->final_flags = flags;
    else if (flags)
        admit(inode, &op, NULL);
}

struct kv_op backup__creation(const struct backup__member *member, struct slice name, uint64_t linked)
{
    const struct fs_attr *attr = &member->attr;
    return (struct kv_op){.code = member->hard_link ? KV_LINK : KV_MKNOD,
                          .ino = linked,
                          .name = name,
                          .name2 = buf_slice(&member->link),
                          .mode = attr->mode & (S_IFMT | S_IRWXU),
                          .uid = attr->uid,
                          .gid = attr->gid,
                          .rdev = attr->rdev};
}

uint64_t backup__inode_number(const struct backup__inode *inode) { return inode->ino; }

void backup__inode_restore_xattrs(struct backup__inode *inode, const struct backup__member *member)
{
    for (struct reader in = reader_of(buf_slice(&member->xattrs)); reader_left(&in);) {
        struct kv_op op = {.code = KV_SETXATTR, .name = get_slice32(&in)};
        op.data = get_slice32(&in);
        bool is_mark = slice_eq(op.name, slice_str(KV_SNAPSHOT_IMPLICIT)) ||
                       slice_eq(op.name, slice_str(KV_SNAPSHOT_VOLUME_XATTR));
        if (is_mark && S_ISDIR(member->attr.mode)) continue;
        backup__inode_change(inode, &op);
    }
}

void backup__inode_restore(struct backup__inode *inode, const struct backup__member *member, bool resize)
{
    const struct fs_attr *attr = &member->attr;
    struct kv_op op = {.code = KV_SETATTR,
                       .flags = FS_SET_MODE | FS_SET_UID | FS_SET_GID | FS_SET_ATIME | FS_SET_MTIME |
                                (resize ? FS_SET_SIZE : 0),
                       .mode = attr->mode,
                       .uid = attr->uid,
                       .gid = attr->gid,
                       .len = attr->size,
                       .atime = attr->atime,
                       .mtime = attr->mtime};
    backup__inode_change(inode, &op);
    backup__inode_restore_xattrs(inode, member);
    set_flags(inode, attr->flags);
}

/* ---- the pipeline ---- */

void backup__pipeline_init(struct backup__pipeline *p, struct backup_job *job)
{
    *p = (struct backup__pipeline){.job = job};
    list_init(&p->sent);
}

int backup__pipeline_drain(struct backup__pipeline *p)
{
    while (p->changes && !p->job->err) io_loop_run(p->job->loop);
    while (!list_empty(&p->sent)) kv_cancel(p->job->kv, &container_of(p->sent.prev, struct change, link)->call);
    return p->job->err;
}

void backup__pipeline_forget(struct backup__pipeline *p, uint64_t ino)
{
    size_t kept = 0;
    for (size_t at = 0; at < p->protections.n; at += PROTECTION_BYTES) {
        if (load_u64(p->protections.p + at) == ino) continue;
        memmove(p->protections.p + kept, p->protections.p + at, PROTECTION_BYTES);
        kept += PROTECTION_BYTES;
    }
    p->protections.n = kept;
}

void backup__pipeline_finish(struct backup__pipeline *p)
{
    backup__pipeline_drain(p);
    for (struct reader in = reader_of(buf_slice(&p->protections)); reader_left(&in);) {
        struct backup__inode *inode = backup__inode_existing(p, get_u64(&in), slice_str("chattr flags"));
        struct kv_op op = flags_op(get_u8(&in));
        admit(inode, &op, NULL);
        backup__inode_release(inode);
    }
    backup__pipeline_drain(p);
    buf_free(&p->protections);
}
