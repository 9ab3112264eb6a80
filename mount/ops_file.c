/* ops_file.c - open files: open, create, release, read, write, fallocate, lseek, copy_file_range.
 *
 * An OPEN asks the leader for the inode, which confirms that it is there and says whether the kernel's pages are
 * current (node.c); with O_TRUNC the question is the truncation itself.
 *
 * CREATE may find a file that another mount has made since the kernel looked. The kernel takes any file that CREATE
 * returns for its own and checks no permissions, so they are checked here; a refusal is ESTALE, which makes the kernel
 * look the name up again and judge by itself. */
#include "mount/caller.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define COPY_MAX ((size_t)1 << 30)      /* of one COPY_FILE_RANGE: its reply has 32 bits */

static void node_open(struct mount *m, struct node *n)
{
    n->opens++;
    m->opens++;
    mount__node_settle(m, n);
}

static void node_close(struct mount *m, struct node *n)
{
    check(n->opens > 0 && m->opens > 0);
    n->opens--;
    m->opens--;
    if (n->opens == 0 && n->owed) {
        n->owed = false;
        mount__owed_soon(m, 0);
    }
    mount__node_settle(m, n);
}

static void handle_close(struct mount *m, struct handle *h)
{
    struct node *n = h->node;
    mount__handle_free(h);
    node_close(m, n);
}

/* ---- open ---- */

static bool writes(int flags) { return (flags & O_ACCMODE) != O_RDONLY; }

/* A cluster that is not upgraded yet does not know the caller, so the mount asks it to clear the set-id bits. */
static uint32_t set_no_ids(const struct request *r)
{
    return fuse_req_ctx(r->req)->uid && !kv_client_extended(r->m->client) ? FS_SET_NO_IDS : 0;
}

/* A file that has lost its name meanwhile is no longer to be had, unless it is open here, and must stay as it is. */
static void send_truncation(struct request *r)
{
    uint32_t flags = FS_SET_SIZE | (r->node->handles ? 0 : FS_SET_IF_NAMED) | set_no_ids(r);
    r->call.op = (struct kv_op){.code = KV_SETATTR, .ino = r->node->ino, .flags = flags, .len = 0};
    mount__send(r);
}

static struct handle *hand_out(struct request *r, const struct fs_attr *attr)
{
    r->fi.keep_cache = mount__node_opened(r->node, attr);
    return mount__handle_new(r->m, r->node, &r->fi);
}

static void send_open(struct request *r);
static void finish_open(struct request *r, const struct kv_reply *reply);

static void finish_owed(struct request *r, const struct kv_reply *reply)
{
    struct reader in = reader_of(reply->data);
    r->finish = finish_open;
    if (reply->status >= 0 && get_u64(&in) == r->node->ino) {
        r->node->owed = true;
        return send_open(r);
    }
    node_close(r->m, r->node);
    mount__reply_stale(r, reply->status < 0 ? reply->status : -ESTALE);
}

/* The kernel has found a name that is gone by now. If another mount took it, this one owes an answer, and as long as it
 * does the file can be opened. False if that is over: no session, or the answer was sent before the OPEN came. */
static bool ask_owed(struct request *r)
{
    uint64_t session = kv_client_session(r->m->client), ino = r->node->ino;
    if (!session || mount__owed_gives(r->m, ino)) return false;
    r->finish = finish_owed;
    r->call.op = (struct kv_op){.code = KV_OWED, .ino = ino - 1, .off = session};
    mount__send(r);
    return true;
}

static void finish_open(struct request *r, const struct kv_reply *reply)
{
    struct mount *m = r->m;
    struct node *n = r->node;
    int err = reply->status < 0 ? reply->status : fs_may_open(&reply->attr, r->fi.flags);
    if (err) {
        node_close(m, n);
        return mount__reply_stale(r, err);
    }
    if (reply->attr.nlink == 0 && !n->handles && !n->owed) {
        if (ask_owed(r)) return;
        node_close(m, n);
        return mount__reply_err(r, -ESTALE);
    }
    struct handle *h = hand_out(r, &reply->attr);
    if (r->fi.flags & O_TRUNC) mount__node_cut(m, n->ino, 0);
    if (!mount__reply_open(r)) handle_close(m, h);
}

static void finish_sure(struct request *r, const struct kv_reply *reply)
{
    struct mount *m = r->m;
    r->finish = finish_open;
    if (reply->status < 0) return finish_open(r, reply);
    m->sure = max_u64(m->sure, r->serial);
    send_open(r);
}

/* An UNLINK that said "nothing is open here" and was given up may still happen, but not behind a later change of this
 * session; and before a session is there, an UNLINK elsewhere does not ask this mount. So an OPEN makes a change first, that
 * changes nothing. */
static void send_open(struct request *r)
{
    struct mount *m = r->m;
    r->call.op = (struct kv_op){.code = KV_GETATTR, .ino = r->node->ino};
    if (m->sure < m->unsure) {
        r->serial = m->unsure;
        r->finish = finish_sure;
        r->call.op = (struct kv_op){.code = KV_RELEASE};
    } else if (r->fi.flags & O_TRUNC) {
        return send_truncation(r);
    }
    mount__send(r);
}

void mount__op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    struct mount *m = fuse_req_userdata(req);
    struct node *n = mount__node_get(m, ino);
    struct request *r = mount__begin(req, KV_GETATTR, ino, finish_open);
    if (!r) return;
    r->fi = *fi;
    r->node = n;
    node_open(m, n);
    /* An UNLINK that said "nothing is open here" may be about to take this very file: first see how that ends. */
    if (m->unheld) return mount__park(r, &m->parked);
    send_open(r);
}

void mount__opens_go_on(struct mount *m)
{
    for (struct list *l; !m->unheld && (l = list_pop_front(&m->parked));)
        send_open(container_of(l, struct request, parked));
}

void mount__op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    handle_close(fuse_req_userdata(req), mount__handle_of(fi));
    mount__answer_err(req, 0);
}

/* ---- create ---- */

static bool may_open(struct request *r, const struct fs_attr *attr)
{
    const struct fuse_ctx *ctx = fuse_req_ctx(r->req);
    int flags = r->fi.flags;
    bool acl_may_apply = attr->has_xattr && ctx->uid != 0 && ctx->uid != attr->uid;
    if (acl_may_apply || fs_may_open(attr, flags)) return false;
    uint32_t want = (flags & O_ACCMODE) != O_WRONLY ? 4 : 0;
    if (writes(flags) || flags & O_TRUNC) want |= 2;
    unsigned shift = ctx->uid == attr->uid ? 6 : mount__caller_in_group(r->req, attr->gid) ? 3 : 0;
    return ctx->uid == 0 || (attr->mode >> shift & want) == want;
}

static void finish_created(struct request *r, const struct kv_reply *reply)
{
    struct mount *m = r->m;
    struct node *n = r->node;
    if (reply->status < 0) {
        node_close(m, n);
        return mount__reply_stale(r, reply->status);
    }
    mount__node_tell(m, &reply->attr, TELL_ENTRY);
    struct handle *h = hand_out(r, &reply->attr);
    if (!mount__reply_create(r, &reply->attr)) handle_close(m, h);
}

static void finish_create(struct request *r, const struct kv_reply *reply)
{
    struct mount *m = r->m;
    bool unnamed = r->call.op.code == KV_TMPFILE, is_new = unnamed || reply->off == 1;
    list_remove(&r->creating);
    m->opens--;
    if (reply->status < 0) {
        mount__reply_err(r, reply->status);
        return mount__owed_go_on(m);
    }
    r->node = mount__node_get(m, reply->attr.ino);
    if (unnamed) r->node->owed = true;
    node_open(m, r->node);
    r->finish = finish_created;
    if (!is_new && !may_open(r, &reply->attr)) {
        node_close(m, r->node);
        mount__reply_err(r, -ESTALE);
    } else if (!is_new && r->fi.flags & O_TRUNC) {
        send_truncation(r);
    } else {
        finish_created(r, reply);
    }
    mount__owed_go_on(m);
}

void mount__op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *fi)
{
    const struct fuse_ctx *ctx = fuse_req_ctx(req);
    bool unnamed = (fi->flags & O_TMPFILE) == O_TMPFILE;
    struct request *r = mount__begin(req, unnamed ? KV_TMPFILE : KV_CREATE, parent, finish_create);
    if (!r) return;
    struct mount *m = r->m;
    r->fi = *fi;
    r->call.op.name = slice_str(name);
    r->call.op.mode = S_IFREG | (mode & 07777);
    r->call.op.uid = ctx->uid;
    r->call.op.gid = ctx->gid;
    r->call.op.flags = fi->flags & O_EXCL ? 1 : 0;
    r->serial = m->create_serial++;
    list_push_back(&m->creates, &r->creating);
    m->opens++;
    mount__send(r);
}

void mount__op_tmpfile(fuse_req_t req, fuse_ino_t parent, mode_t mode, struct fuse_file_info *fi)
{
    mount__op_create(req, parent, "", mode, fi);
}

/* ---- contents ---- */

static uint64_t changes_of(struct mount *m, uint64_t ino)
{
    const struct node *n = mount__node_find(m, ino);
    return n ? n->changes : 0;
}

static void finish_read(struct request *r, const struct kv_reply *reply)
{
    const struct kv_op *op = &r->call.op;
    if (reply->status < 0) return mount__reply_stale(r, reply->status);
    if (reply->data.n > r->size) return mount__reply_err(r, QE_FRAME);
    bool taken = !r->flag && changes_of(r->m, op->ino) == r->serial;
    if (reply->data.n < r->size && taken) mount__node_cut(r->m, op->ino, op->off + reply->data.n);
    mount__reply_data(r, reply->data);
}

void mount__op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
    struct request *r = mount__begin(req, KV_READ, ino, finish_read);
    if (!r) return;
    r->size = min_u64(size, KV_DATA_MAX);
    r->serial = changes_of(r->m, ino);
    r->must_complete = fi->lock_owner == 0;
    r->flag = fi->lock_owner != 0;       /* around the page cache: then the kernel keeps its size */
    r->call.op.off = (uint64_t)off;
    r->call.op.len = r->size;
    mount__send(r);
}

/* The bytes are written, whatever has become of the set-id bits. */
static void finish_written(struct request *r, const struct kv_reply *reply) { mount__reply_count(r, r->size); }

static void finish_write(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_stale(r, reply->status);
    uint32_t mode = reply->attr.mode, flags = set_no_ids(r);
    mount__node_grown(r->m, reply->attr.ino, r->call.op.off + r->size);     /* also of an append: where the kernel saw the end */
    bool has_ids = mode & S_ISUID || (mode & S_ISGID && mode & S_IXGRP);
    if (!has_ids || !flags || r->flag) return finish_written(r, reply);
    r->finish = finish_written;
    r->call.op = (struct kv_op){.code = KV_SETATTR, .ino = reply->attr.ino, .flags = flags};
    mount__send(r);
}

/* A page of a mapping has its place, whatever flags its handle has. */
void mount__op_write(fuse_req_t req, fuse_ino_t ino, const char *buf, size_t size, off_t off, struct fuse_file_info *fi)
{
    struct request *r = mount__begin(req, KV_WRITE, ino, finish_write);
    if (!r) return;
    r->size = min_u64(size, KV_DATA_MAX);
    r->flag = fi->writepage;      /* nobody's write */
    r->call.op.off = (uint64_t)off;
    r->call.op.flags = fi->flags & O_APPEND && !fi->writepage ? 1 : 0;
    r->call.op.data = slice_of(buf, r->size);
    mount__send(r);
}

static void finish_fallocate(struct request *r, const struct kv_reply *reply)
{
    const struct kv_op *op = &r->call.op;
    if (reply->status < 0) return mount__reply_stale(r, reply->status);
    if (!(op->flags & FALLOC_FL_KEEP_SIZE)) mount__node_grown(r->m, op->ino, op->off + op->len);
    mount__reply_err(r, 0);
}

void mount__op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t off, off_t len, struct fuse_file_info *fi)
{
    struct request *r = mount__begin(req, KV_FALLOCATE, ino, finish_fallocate);
    if (!r) return;
    r->call.op.flags = (uint32_t)mode;
    r->call.op.off = (uint64_t)off;
    r->call.op.len = (uint64_t)len;
    mount__send(r);
}

static void finish_lseek(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_stale(r, reply->status);
    mount__reply_lseek(r, reply->off);
}

void mount__op_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence, struct fuse_file_info *fi)
{
    if (whence != SEEK_DATA && whence != SEEK_HOLE) return mount__answer_err(req, -EINVAL);
    struct request *r = mount__begin(req, KV_SEEK, ino, finish_lseek);
    if (!r) return;
    r->call.op.off = (uint64_t)off;
    r->call.op.flags = whence == SEEK_HOLE;
    mount__send(r);
}

static void finish_copy(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_stale(r, reply->status);
    mount__node_grown(r->m, r->call.op.ino2, r->call.op.off2 + reply->off);
    mount__reply_count(r, reply->off);
}

void mount__op_copy_file_range(fuse_req_t req, fuse_ino_t from, off_t from_off, struct fuse_file_info *from_fi,
                               fuse_ino_t to, off_t to_off, struct fuse_file_info *to_fi, size_t len, int flags)
{
    if (flags) return mount__answer_err(req, -EINVAL);
    struct request *r = mount__begin(req, KV_COPY_RANGE, from, finish_copy);
    if (!r) return;
    r->call.op.off = (uint64_t)from_off;
    r->call.op.ino2 = to;
    r->call.op.off2 = (uint64_t)to_off;
    r->call.op.len = min_u64(len, COPY_MAX);
    mount__send(r);
}
