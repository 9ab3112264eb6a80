/* pipeline.c - see pipeline.h. */
#include "admin/backup/pipeline.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/xattr.h>

#include "admin/backup/coding.h"
#include "admin/backup/demand.h"
#include "base/format.h"

#define CHANGES_MAX      ((size_t)4 * KV_WINDOW)
#define PROTECTION_BYTES (sizeof(uint64_t) + sizeof(uint8_t))
#define BYTES_MAX        ((size_t)12 * MIB)

#define TEMPORARY_FORMAT ".quorumfs-%016" PRIx64 ".partial"

enum { TEMPORARY_BYTES = sizeof ".quorumfs-0123456789abcdef.partial" };

enum kind { UNTRACKED, UNKNOWN_TYPE, DIRECTORY, NO_DIRECTORY, REMOVED };

/* The rest of a COPY_RANGE whose data the file may not share. */
struct byte_copy {
    struct list link; /* pipeline.byte_copies, while it has data to read */
    uint64_t source, off, data_end, end;
    unsigned reads; /* in flight */
};

struct backup__inode {
    struct backup__pipeline *pipeline;
    uint64_t ino; /* 0: not known yet */
    bool busy;    /* A copy or a listing leads to further requests, so later changes wait for it. */
    struct list waiting;
    struct list parked; /* the changes of directories that wait for this inode; see obstacle_of() */
    size_t in_flight;   /* its changes that have been sent or parked, and its files that have no name yet */
    unsigned refs;
    uint8_t final_flags;
    enum backup__purpose purpose;
    /* A regular file has these until it gets its name. One that is being looked up has only the name. */
    struct backup__inode *parent;
    struct buf name;
    bool replaces, ended;
    struct backup__saved replaced;
    struct byte_copy copy;
    /* These are for tracked paths. */
    struct backup__path_key key;
    enum kind kind;
    struct backup__inode *successor;
    bool has_predecessor;
    /* These are for directories. */
    bool described; /* The next three fields are set. */
    uint32_t uid, gid;
    int64_t mtime;
    bool implicit, owes_time, keeps_labels;
    char path[];
};

enum order {
    IN_TURN,    /* after the inode's earlier changes have been sent */
    AT_ONCE,    /* before those that wait; the inode's number is known */
    WHEN_QUIET, /* after nothing of the inode is in flight */
};

struct change {
    struct list link;    /* pipeline.sent, pipeline.held or pipeline.gathered */
    struct list waiting; /* inode.waiting, or the obstacle's `parked` */
    enum order order;
    struct kv_call call;
    struct backup__inode *inode;
    struct backup__inode *entry;  /* the object that a change of a directory creates, finds or removes */
    struct backup__inode *source; /* of a hard link */
    bool may_fail;                /* a hard link, or the lookup of a directory that is then created */
    bool inherits;                /* The new entry keeps the ACLs and flags that it gets from its directory. */
    struct buf encoded;           /* the operation, while it waits */
    size_t bytes;
};

int backup__restore_failed(struct backup_cmd *cmd, int err, const char *path)
{
    const char *cause = err_text(err);
    if (err == QE_MISMATCH)
        return backup_fail(
            cmd, -EBUSY,
            PATH_FORMAT " has changed since the present state was saved; stop the programs that write there", path);
    if (err == -ETXTBSY)
        cause = "a program has just locked it; stop that program (see `quorumfs locks`), or add --force";
    if (err == -EBUSY)
        cause = "it is the pid file of a process that `quorumfs locks` shows and that must stop first, or its volume "
                "is held by a mount or command that `quorumfs volume list` shows";
    if (err == -EEXIST) cause = "a file of that name exists already, and restore never overwrites";
    if (err == -ENOTEMPTY) cause = "the archive also has a directory of that name, which is not empty";
    if (err == -ENOTDIR) cause = "its path goes through a file or through a symlink, which could leave the target";
    if (err == -EROFS)
        cause = "this identity is read-only, or the cluster is a standby or demoted; use an identity with the role "
                "read-write, or see `quorumfs status`. Copy files out of a standby with `cp` or `quorumfs backup`";
    if (err == -EDQUOT)
        cause = "Disk quota exceeded; free space, or raise the limit that `quorumfs quota list` shows, with "
                "`quorumfs quota set` or `quorumfs volume set`";
    if ((err == -EEXIST || err == -ENOTEMPTY) && cmd->snapshot) cause = "another program has created files there";
    if (err == -EIO && cmd->snapshot)
        cause = "its data has to be copied across the border of a volume with parity, but is unreadable; see "
                "`quorumfs status`, or restore the other paths by name";
    if (err == -EXDEV && cmd->snapshot) cause = "a volume has been created or deleted there meanwhile";
    if (err == -ESTALE && cmd->snapshot) cause = "the snapshot has been deleted";
    return backup_fail(cmd, err, "cannot restore " PATH_FORMAT ": %s", path[0] ? path : ".", cause);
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
    list_init(&inode->parked);
    if (length) memcpy(inode->path, path.p, length);
    return inode;
}

struct backup__inode *backup__inode_hold(struct backup__inode *inode)
{
    if (inode) inode->refs++;
    return inode;
}

void backup__inode_set_purpose(struct backup__inode *inode, enum backup__purpose purpose) { inode->purpose = purpose; }

static struct backup__inode *tracked_at(const struct backup__pipeline *p, const struct backup__path_key *key)
{
    struct backup__inode *inode = NULL;
    struct slice row;
    if (omap_get(p->paths, slice_of(key, sizeof *key), &row)) memcpy((void *)&inode, row.p, row.n);
    return inode;
}

/* Returns an inode whose number is not known yet. */
static struct backup__inode *new_entry(struct backup__pipeline *p, struct slice path, enum kind kind)
{
    struct backup__inode *inode = backup__inode_existing(p, 0, path);
    if (!p->paths) return inode;
    inode->kind = kind;
    inode->key = backup__key_of(path);
    struct backup__inode *previous = tracked_at(p, &inode->key);
    check(!previous || !previous->successor);
    if (previous) previous->successor = backup__inode_hold(inode);
    inode->has_predecessor = previous != NULL;
    omap_put(p->paths, slice_of(&inode->key, sizeof inode->key), slice_of((void *)&inode, sizeof(void *)));
    return inode;
}

static void submit(struct change model, const struct kv_op *op);
static void wake(struct backup__inode *obstacle);

void backup__inode_release(struct backup__inode *inode)
{
    if (!inode) return;
    if (inode->refs == 1 && inode->owes_time) {
        const uint32_t flags = FS_SET_MTIME | (inode->implicit ? FS_SET_IMPLICIT : 0);
        inode->owes_time = false;
        submit((struct change){.inode = inode},
               &(struct kv_op){.code = KV_SETATTR, .flags = flags, .mtime = inode->mtime});
    }
    if (--inode->refs) return;
    if (inode->final_flags) {
        put_u64(&inode->pipeline->protections, inode->ino);
        put_u8(&inode->pipeline->protections, inode->final_flags);
    }
    if (inode->successor) {
        inode->successor->has_predecessor = false;
        wake(inode->successor);
    } else if (inode->kind != UNTRACKED) {
        omap_del(inode->pipeline->paths, slice_of(&inode->key, sizeof inode->key));
    }
    backup__inode_release(inode->successor);
    backup__inode_release(inode->parent);
    buf_free(&inode->name);
    free(inode);
}

/* ---- changes ---- */

static void on_reply(struct kv_call *call, const struct kv_reply *reply);

/* `op` is NULL if the change has it encoded. */
static void transmit(struct change *change, const struct kv_op *op)
{
    struct backup__inode *inode = change->inode;
    struct kv_op *own = &change->call.op;
    change->call = (struct kv_call){.done = on_reply, .arg = change};
    if (op)
        *own = *op;
    else
        check(kv_op_decode(buf_slice(&change->encoded), own) == 0);
    if (own->code == KV_LINK || own->code == KV_COPY_RANGE)
        own->ino2 = inode->ino;
    else if (own->code != KV_SEEK && own->code != KV_READ)
        own->ino = inode->ino;
    if (change->source) *(own->code == KV_LINK ? &own->ino : &own->ino2) = change->source->ino;
    list_remove(&change->link);
    list_push_back(&inode->pipeline->sent, &change->link);
    kv_call_patiently(inode->pipeline->cmd->kv, &change->call, inode->pipeline->cmd->timeout_ms);
    buf_free(&change->encoded);
}

static void hold_back(struct change *change, const struct kv_op *op, struct list *where)
{
    if (op) kv_op_encode(op, &change->encoded, NULL);
    list_remove(&change->link);
    list_push_back(where, &change->link);
}

/* Returns the inode other than its own for which a change must wait, or NULL. */
static struct backup__inode *obstacle_of(const struct change *change)
{
    if (change->entry && change->entry->has_predecessor) return change->entry;
    return change->source && (!change->source->ino || change->source->parent) ? change->source : NULL;
}

/* A parked change has left its directory's queue, so that the entries after it can begin. */
static void send_or_park(struct change *change, const struct kv_op *op)
{
    struct backup__pipeline *p = change->inode->pipeline;
    struct backup__inode *obstacle = obstacle_of(change);
    if (obstacle) list_push_back(&obstacle->parked, &change->waiting);
    if (obstacle || p->gathers)
        hold_back(change, op, obstacle ? &p->held : &p->gathered);
    else
        transmit(change, op);
}

static void take_turn(struct change *change, const struct kv_op *op)
{
    const enum kv_code code = change->call.op.code;
    change->inode->busy |= code == KV_COPY_RANGE || code == KV_LISTXATTR;
    change->inode->in_flight++;
    send_or_park(change, op);
}

static void wake(struct backup__inode *obstacle)
{
    for (struct list *at = obstacle->parked.next, *next; at != &obstacle->parked; at = next) {
        struct change *change = container_of(at, struct change, waiting);
        next = at->next;
        if (obstacle->pipeline->cmd->err || obstacle_of(change) == obstacle) continue;
        list_remove(at);
        send_or_park(change, NULL);
    }
}

static bool may_send(const struct backup__inode *inode, enum order order)
{
    return inode->ino && !inode->busy && (order != WHEN_QUIET || inode->in_flight == 0);
}

/* The caller sets the inodes, the order and the options in `model`. */
static void submit(struct change model, const struct kv_op *op)
{
    struct backup__inode *inode = model.inode;
    struct backup__pipeline *p = inode->pipeline;
    if (p->cmd->err) return;
    check(model.order != AT_ONCE || inode->ino);
    struct change *change = xmalloc(sizeof *change);
    *change = model;
    change->call.op.code = op->code;
    change->bytes = op->code == KV_READ ? op->len : op->data.n + op->name.n + op->name2.n;
    list_init(&change->link);
    list_init(&change->waiting);
    backup__inode_hold(inode);
    backup__inode_hold(change->entry);
    backup__inode_hold(change->source);
    p->unanswered.files++;
    p->unanswered.bytes += change->bytes;
    if (change->order == AT_ONCE || (list_empty(&inode->waiting) && may_send(inode, change->order))) {
        take_turn(change, op);
    } else {
        list_push_back(&inode->waiting, &change->waiting);
        hold_back(change, op, &p->held);
    }
}

static void free_change(struct change *change)
{
    struct backup__pipeline *p = change->inode->pipeline;
    list_remove(&change->link);
    list_remove(&change->waiting);
    p->unanswered.files--;
    p->unanswered.bytes -= change->bytes;
    backup__inode_release(change->inode);
    backup__inode_release(change->entry);
    backup__inode_release(change->source);
    buf_free(&change->encoded);
    free(change);
}

static struct kv_op flags_op(uint8_t flags)
{
    return (struct kv_op){.code = KV_SETFLAGS, .flags = flags, .mode = FS_FLAGS_ALL};
}

static void drop_inherited(struct backup__inode *inode, bool flags, bool acls, enum order order)
{
    struct kv_op op = flags_op(0);
    op.mode = FS_FLAGS_INHERITED;
    const struct change model = {.inode = inode, .order = order};
    if (flags) submit(model, &op);
    if (!acls) return;
    submit(model, &(struct kv_op){.code = KV_REMOVEXATTR, .name = slice_str(FS_XATTR_ACL_ACCESS)});
    submit(model, &(struct kv_op){.code = KV_REMOVEXATTR, .name = slice_str(FS_XATTR_ACL_DEFAULT)});
}

void backup__inode_reset(struct backup__inode *inode, uint32_t mode)
{
    drop_inherited(inode, S_ISDIR(mode) || S_ISREG(mode), true, IN_TURN);
}

static struct kv_op displace_op(const struct backup_cmd *cmd, struct slice name, const struct backup__saved *saved)
{
    return (struct kv_op){.code = KV_DISPLACE,
                          .name = name,
                          .off = saved->ino,
                          .off2 = saved->version,
                          .flags = cmd->copy.despite_locks ? KV_DESPITE_LOCKS : 0};
}

static void give_name(struct backup__inode *file)
{
    char temporary[TEMPORARY_BYTES]; /* exists only within the operation */
    struct backup__inode *parent = file->parent;
    struct kv_op op = {.code = KV_LINK, .ino = file->ino, .name = buf_slice(&file->name)};
    if (file->replaces) {
        snprintf(temporary, sizeof temporary, TEMPORARY_FORMAT, file->ino);
        op = displace_op(file->pipeline->cmd, op.name, &file->replaced);
        op.ino2 = file->ino;
        op.name2 = slice_str(temporary);
    }
    submit((struct change){.inode = parent, .entry = file, .order = AT_ONCE}, &op);
    parent->in_flight--;
    file->parent = NULL;
    wake(file);
    backup__inode_release(parent);
}

/* Sends what no longer has to wait. */
static void advance(struct backup__inode *inode)
{
    while (!list_empty(&inode->waiting) && !inode->pipeline->cmd->err) {
        struct change *change = container_of(inode->waiting.next, struct change, waiting);
        if (!may_send(inode, change->order)) return;
        list_remove(&change->waiting);
        take_turn(change, NULL);
    }
    if (inode->parent && inode->ended && may_send(inode, WHEN_QUIET) && !inode->pipeline->cmd->err) give_name(inode);
}

/* ---- replies ---- */

static void on_number(const struct change *change, const struct fs_attr *attr)
{
    struct backup__inode *inode = change->entry;
    const enum kv_code code = change->call.op.code;
    if (inode->kind == DIRECTORY && !S_ISDIR(attr->mode))
        return (void)backup__restore_failed(inode->pipeline->cmd, -ENOTDIR, inode->path);
    inode->ino = attr->ino;
    if (!inode->described) {
        inode->described = true;
        inode->uid = attr->uid;
        inode->gid = attr->gid;
        inode->mtime = attr->mtime;
    }
    if ((code == KV_MKNOD || code == KV_TMPFILE) && !change->inherits)
        drop_inherited(inode, attr->flags != 0, attr->has_xattr, AT_ONCE);
    advance(inode);
    wake(inode);
}

static void make_implied(struct backup__inode *parent, struct backup__inode *dir)
{
    const struct kv_op op = {.code = KV_MKNOD,
                             .name = buf_slice(&dir->name),
                             .mode = BACKUP_IMPLIED_MODE,
                             .uid = parent->uid,
                             .gid = parent->gid};
    submit((struct change){.inode = parent, .entry = dir, .order = AT_ONCE, .inherits = true}, &op);
}

static void on_copied(struct backup__inode *inode, struct kv_op rest, uint64_t copied)
{
    inode->busy = false;
    rest.off2 = rest.off += copied;
    rest.len -= copied;
    if (rest.len && !copied) backup__restore_failed(inode->pipeline->cmd, QE_FRAME, inode->path);
    if (rest.len) submit((struct change){.inode = inode, .order = AT_ONCE}, &rest);
}

/* ---- data that cannot be shared across the border of a volume with parity ---- */

static void submit_at_once(struct backup__inode *file, struct kv_op op)
{
    submit((struct change){.inode = file, .order = AT_ONCE}, &op);
}

static void end_byte_copy_if_done(struct backup__inode *file)
{
    if (file->copy.off < file->copy.end || file->copy.reads) return;
    submit_at_once(file, (struct kv_op){.code = KV_SETATTR, .flags = FS_SET_SIZE, .len = file->copy.end});
    file->busy = false;
}

static void seek_data(struct backup__inode *file)
{
    const struct byte_copy *b = &file->copy;
    if (b->off < b->end) submit_at_once(file, (struct kv_op){.code = KV_SEEK, .ino = b->source, .off = b->off});
}

static void begin_byte_copy(struct backup__inode *file, const struct kv_op *copy)
{
    file->copy = (struct byte_copy){.source = copy->ino, .off = copy->off, .end = copy->off + copy->len};
    seek_data(file);
}

/* Each range of data takes a search for its start, and one for its end. Holes stay holes. */
static void on_seek(struct backup__inode *file, bool is_end, const struct kv_reply *reply)
{
    struct byte_copy *b = &file->copy;
    if (is_end) {
        b->data_end = min_u64(reply->off, b->end);
        list_push_back(&file->pipeline->byte_copies, &backup__inode_hold(file)->copy.link);
    } else if (reply->status == -ENXIO) {
        b->off = b->end;
        end_byte_copy_if_done(file);
    } else {
        b->off = reply->off;
        submit_at_once(file, (struct kv_op){.code = KV_SEEK, .ino = b->source, .off = b->off, .flags = FS_SEEK_HOLE});
    }
}

static void on_read(struct backup__inode *file, const struct kv_op *read, struct slice data)
{
    if (data.n != read->len) return (void)backup__restore_failed(file->pipeline->cmd, -EIO, file->path);
    submit_at_once(file, (struct kv_op){.code = KV_WRITE, .off = read->off, .data = data});
    file->copy.reads--;
    end_byte_copy_if_done(file);
}

/* ---- other replies ---- */

static void forget_protection(struct backup__pipeline *p, uint64_t ino)
{
    size_t kept = 0;
    for (size_t at = 0; at < p->protections.n; at += PROTECTION_BYTES) {
        if (load_u64(p->protections.p + at) == ino) continue;
        memmove(p->protections.p + kept, p->protections.p + at, PROTECTION_BYTES);
        kept += PROTECTION_BYTES;
    }
    p->protections.n = kept;
}

static void on_listed(struct backup__inode *inode, struct slice names)
{
    inode->busy = false;
    forget_protection(inode->pipeline, inode->ino);
    while (names.n) {
        const struct slice name = slice_of(names.p, strnlen((const char *)names.p, names.n));
        /* A restore keeps this mark on a volume until its last increment has ended. */
        const bool stays = slice_eq(name, slice_str(UNFINISHED_XATTR));
        if (!stays && !(inode->keeps_labels && backup__xattr_is_label(name)))
            submit((struct change){.inode = inode, .order = AT_ONCE},
                   &(struct kv_op){.code = KV_REMOVEXATTR, .name = name});
        names = slice_after(names, min_u64(name.n + 1, names.n));
    }
}

static bool is_harmless(const struct change *change, int status)
{
    if (change->inode->purpose == PIPELINE_TRIES_DELETING)
        return status == -EPERM || status == -ENOTEMPTY || status == -EBUSY || status == -ENOENT;
    switch (change->call.op.code) {
    case KV_SETFLAGS: /* A later member or an increment has removed the file. */
    case KV_UNLINK: /* The base of an increment has left out a damaged file, or a name was taken for a repeated one. */
        return status == -ENOENT;
    case KV_SETXATTR: /* The volume keeps its label. */
        return status == -EEXIST;
    case KV_COPY_RANGE:
        return status == -EXDEV;
    case KV_SEEK:
        return status == -ENXIO && !(change->call.op.flags & FS_SEEK_HOLE);
    case KV_REMOVEXATTR:
        return status == -ENODATA;
    case KV_LOOKUP:
        return change->may_fail && status == -ENOENT;
    case KV_LINK:
        return change->may_fail && (status == -ENOENT || status == -EXDEV || status == -EMLINK || status == -EPERM);
    default:
        return false;
    }
}

static void follow_up(const struct change *change, const struct kv_reply *reply)
{
    const enum kv_code code = change->call.op.code;
    const bool tells_number =
        code == KV_MKNOD || code == KV_TMPFILE || code == KV_LOOKUP || (code == KV_LINK && change->source);
    if (tells_number) check(change->entry);
    if (tells_number && reply->status >= 0) on_number(change, &reply->attr);
    if (code == KV_LOOKUP && reply->status < 0) make_implied(change->inode, change->entry);
    if (code == KV_COPY_RANGE && reply->status >= 0) on_copied(change->inode, change->call.op, reply->off);
    if (code == KV_COPY_RANGE && reply->status < 0) begin_byte_copy(change->inode, &change->call.op);
    if (code == KV_SEEK) on_seek(change->inode, change->call.op.flags & FS_SEEK_HOLE, reply);
    if (code == KV_READ) on_read(change->inode, &change->call.op, reply->data);
    if (code == KV_LISTXATTR) on_listed(change->inode, reply->data);
}

static void on_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct change *change = call->arg;
    struct backup__inode *subject = change->entry ? change->entry : change->inode;
    struct backup_cmd *cmd = subject->pipeline->cmd;
    const int err = reply->status < 0 && !is_harmless(change, reply->status) ? reply->status : 0;
    if (err && subject->purpose != PIPELINE_RESTORES)
        backup_fail(cmd, err, "cannot delete the files in " PATH_FORMAT ": %s", subject->path, err_text(err));
    if (err) backup__restore_failed(cmd, err, subject->path);
    change->inode->in_flight--;
    if (!cmd->err) follow_up(change, reply);
    advance(change->inode);
    cmd->changed |= reply->status != -EROFS && kv_is_change(call->op.code);
    free_change(change);
    io_loop_stop(cmd->loop);
}

/* ---- submitting ---- */

static void pace(struct backup_cmd *cmd, uint64_t bytes)
{
    if (bytes > cmd->unpaced_bytes) cmd->unpaced_bytes = backup__await_coding(cmd);
    cmd->unpaced_bytes -= min_u64(cmd->unpaced_bytes, bytes);
}

/* Changes that wait for a copy also count as unanswered bytes, so one read is always allowed. */
static void start_reads(struct backup__pipeline *p)
{
    while (!list_empty(&p->byte_copies) && (p->unanswered.bytes < BYTES_MAX || list_empty(&p->sent)) && !p->cmd->err) {
        struct backup__inode *file = container_of(p->byte_copies.next, struct backup__inode, copy.link);
        struct byte_copy *b = &file->copy;
        const uint64_t len = min_u64(b->data_end - b->off, RESTORE_WRITE_BYTES);
        pace(p->cmd, len);
        submit_at_once(file, (struct kv_op){.code = KV_READ, .ino = b->source, .off = b->off, .len = len});
        b->reads++;
        b->off += len;
        if (b->off < b->data_end) continue;
        list_remove(&b->link);
        seek_data(file);
        backup__inode_release(file);
    }
}

/* Waits until the pipeline has at most so many changes, and room for data. */
static void wait_for(struct backup__pipeline *p, size_t changes)
{
    p->gathers = false;
    while (!list_empty(&p->gathered) && !p->cmd->err)
        transmit(container_of(p->gathered.next, struct change, link), NULL);
    for (start_reads(p); (p->unanswered.files > changes || p->unanswered.bytes >= BYTES_MAX) && !p->cmd->err;
         start_reads(p))
        io_loop_run(p->cmd->loop);
}

static void admit(struct change model, const struct kv_op *op)
{
    struct backup__pipeline *p = model.inode->pipeline;
    if (op->data.n + op->name.n + op->name2.n > KV_DATA_MAX) backup__restore_failed(p->cmd, -E2BIG, model.inode->path);
    pace(p->cmd, op->data.n);
    if (p->unanswered.files >= CHANGES_MAX || p->unanswered.bytes >= BYTES_MAX)
        wait_for(p, p->gathers ? CHANGES_MAX / 2 : CHANGES_MAX - 1);
    submit(model, op);
}

void backup__inode_change(struct backup__inode *inode, const struct kv_op *op)
{
    admit((struct change){.inode = inode}, op);
}

void backup__inode_conclude(struct backup__inode *dir, const struct kv_op *op)
{
    admit((struct change){.inode = dir, .order = WHEN_QUIET}, op);
}

struct backup__inode *backup__inode_create(struct backup__inode *parent, const struct kv_op *op, struct slice path)
{
    struct backup__inode *inode = new_entry(parent->pipeline, path, S_ISDIR(op->mode) ? DIRECTORY : NO_DIRECTORY);
    admit((struct change){.inode = parent, .entry = inode}, op);
    return inode;
}

struct backup__inode *backup__inode_link(struct backup__inode *parent, struct backup__inode *source, struct slice name,
                                         struct slice path, bool may_fail)
{
    struct backup__inode *inode = new_entry(parent->pipeline, path, NO_DIRECTORY);
    admit((struct change){.inode = parent, .entry = inode, .source = source, .may_fail = may_fail},
          &(struct kv_op){.code = KV_LINK, .name = name});
    return inode;
}

void backup__file_relink(struct backup__inode *parent, struct backup__inode *source, struct slice name,
                         struct slice path, const struct backup__saved *replaces)
{
    char temporary[TEMPORARY_BYTES];
    struct backup__inode *file = backup__inode_existing(parent->pipeline, replaces->ino, path);
    struct kv_op op = displace_op(parent->pipeline->cmd, name, replaces);
    snprintf(temporary, sizeof temporary, TEMPORARY_FORMAT, replaces->ino);
    op.name2 = slice_str(temporary);
    admit((struct change){.inode = parent, .entry = file, .source = source}, &op);
    backup__inode_release(file);
}

struct backup__inode *backup__inode_find(struct backup__inode *parent, struct slice path, enum backup__wanted wanted)
{
    const struct backup__path_key key = backup__key_of(path);
    struct backup__inode *inode = tracked_at(parent->pipeline, &key);
    if (inode && inode->kind == NO_DIRECTORY && wanted != BACKUP_ANY_TYPE)
        backup__restore_failed(parent->pipeline->cmd, -ENOTDIR, inode->path);
    if (inode && inode->kind == UNKNOWN_TYPE && wanted != BACKUP_ANY_TYPE) inode = NULL;
    if (inode && inode->kind != REMOVED) return backup__inode_hold(inode);
    inode = new_entry(parent->pipeline, path, wanted == BACKUP_ANY_TYPE ? UNKNOWN_TYPE : DIRECTORY);
    put_bytes(&inode->name, kv_path_last(&path));
    admit((struct change){.inode = parent, .entry = inode, .may_fail = wanted == BACKUP_DIRECTORY_MADE},
          &(struct kv_op){.code = KV_LOOKUP, .name = buf_slice(&inode->name)});
    return inode;
}

void backup__inode_remove(struct backup__inode *parent, enum kv_code code, struct slice path)
{
    struct backup__inode *absence = new_entry(parent->pipeline, path, REMOVED);
    admit((struct change){.inode = parent, .entry = absence},
          &(struct kv_op){.code = code, .name = kv_path_last(&path)});
    backup__inode_release(absence);
}

void backup__inode_keep_time(struct backup__inode *dir, const struct fs_attr *attr, bool implicit)
{
    dir->owes_time = true;
    if (!attr) return;
    dir->described = true;
    dir->uid = attr->uid;
    dir->gid = attr->gid;
    dir->mtime = attr->mtime;
    dir->implicit = implicit;
}

void backup__inode_strip(struct backup__inode *dir, bool keeps_labels)
{
    dir->keeps_labels = keeps_labels;
    backup__inode_change(dir, &(struct kv_op){.code = KV_LISTXATTR});
}

struct backup__inode *backup__file_begin(struct backup__inode *parent, const struct fs_attr *attr, struct slice name,
                                         struct slice path, const struct backup__saved *replaces)
{
    struct backup__inode *file = new_entry(parent->pipeline, path, NO_DIRECTORY);
    file->replaces = replaces != NULL;
    if (replaces) file->replaced = *replaces;
    file->parent = parent;
    put_bytes(&file->name, name);
    parent->refs++;
    parent->in_flight++;
    const struct kv_op create = {
        .code = KV_TMPFILE, .mode = attr->mode & (S_IFMT | S_IRWXU), .uid = attr->uid, .gid = attr->gid};
    admit((struct change){.inode = parent, .entry = file}, &create);
    return file;
}

void backup__file_remove(struct backup__inode *parent, struct slice name, struct slice path,
                         const struct backup__saved *saved)
{
    struct backup__inode *file = backup__inode_existing(parent->pipeline, saved->ino, path);
    const struct kv_op op = displace_op(file->pipeline->cmd, name, saved);
    admit((struct change){.inode = parent, .entry = file}, &op);
    backup__inode_release(file);
}

void backup__file_end(struct backup__inode *file)
{
    check(file->parent && !file->ended);
    file->ended = true;
    advance(file);
}

void backup__inode_set_flags(struct backup__inode *inode, uint8_t flags)
{
    struct kv_op op = flags_op(flags);
    if (flags & FS_FLAGS_PROTECTING)
        inode->final_flags = flags;
    else if (flags)
        backup__inode_change(inode, &op);
}

struct kv_op backup__creation(const struct backup__member *member, struct slice name)
{
    const struct fs_attr *attr = &member->attr;
    return (struct kv_op){.code = KV_MKNOD,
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
        if (backup__xattr_is_label(op.name)) op.flags = XATTR_CREATE;
        if (!backup__member_is_mark(member, op.name)) backup__inode_change(inode, &op);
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
    backup__inode_set_flags(inode, attr->flags);
}

/* ---- the pipeline ---- */

void backup__pipeline_init(struct backup__pipeline *p, struct backup_cmd *cmd, bool tracks_paths)
{
    *p = (struct backup__pipeline){.cmd = cmd, .paths = tracks_paths ? omap_new() : NULL};
    cmd->unpaced_bytes = BACKUP_CODING_STEP;
    list_init(&p->sent);
    list_init(&p->held);
    list_init(&p->gathered);
    list_init(&p->byte_copies);
}

void backup__pipeline_gather(struct backup__pipeline *p) { p->gathers = true; }

int backup__pipeline_drain(struct backup__pipeline *p)
{
    wait_for(p, 0);
    while (!list_empty(&p->sent)) kv_cancel(p->cmd->kv, &container_of(p->sent.prev, struct change, link)->call);
    for (struct list *link; (link = list_pop_front(&p->held));) free_change(container_of(link, struct change, link));
    for (struct list *link; (link = list_pop_front(&p->gathered));)
        free_change(container_of(link, struct change, link));
    for (struct list *link; (link = list_pop_front(&p->byte_copies));)
        backup__inode_release(container_of(link, struct backup__inode, copy.link));
    return p->cmd->err;
}

void backup__pipeline_finish(struct backup__pipeline *p)
{
    backup__pipeline_drain(p);
    for (struct reader in = reader_of(buf_slice(&p->protections)); reader_left(&in);) {
        struct backup__inode *inode = backup__inode_existing(p, get_u64(&in), slice_str("chattr flags"));
        struct kv_op op = flags_op(get_u8(&in));
        backup__inode_change(inode, &op);
        backup__inode_release(inode);
    }
    backup__pipeline_drain(p);
    buf_free(&p->protections);
    check(!p->paths || !omap_count(p->paths));
    omap_free(p->paths);
}
