/* ops_dir.c - directory streams: opendir, readdir, releasedir.
 *
 * READDIR is answered from the stream's current page (dir.h). A stream fetches one page of KV_READDIR at a time, and its
 * other requests wait for that. Offset 0 (also rewinddir) starts over with a fresh page. The inode of ".." is asked for
 * once a stream, at the same time as the first page.
 *
 * READDIRPLUS carries attributes in a named snapshot, and for leased regular files if the caller is likely to use them
 * (listers.h). The other entries have the node id 0, which makes them plain entries. */
#include "kv/path.h"
#include "mount/kernel/caching.h"
#include "mount/ops/access.h"
#include "mount/ops/ops.h"
#include "mount/ops/withdrawn.h"
#include "mount/quickstat.h"
#include "mount/state.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "mount/ops/dir.h"

#define PAGE_BYTES (64u * 1024)
#define LENT_ENTRIES 256u         /* of one reply, so that a program uses them before they time out */
#define TRIAL_ENTRIES 32u         /* of a first reply, so that ls -l is recognized early */

struct dir {
    struct list link;             /* mount.dirs */
    struct mount *m;
    uint64_t id;                  /* of its slot in the ledger */
    uint64_t ino, parent;         /* parent 0: not known yet */
    struct kv_call up;            /* asks for the parent */
    bool asking_up, busy;         /* busy: a page is under way */
    bool lists_snapshots;         /* see export.h */
    unsigned refs;                /* the handle, and the requests */
    struct list waiters;          /* requests */
    struct dir_stream stream;
    struct buf attrs;             /* a struct fs_attr for each entry of the page, if the kernel may keep them */
};

static void step(struct request *r);

static void dir_unref(struct dir *d)
{
    if (--d->refs) return;
    check(list_empty(&d->waiters) && !d->busy);
    list_remove(&d->link);
    if (d->asking_up) mount__call_cancel(d->m, &d->up);
    dir__close(&d->stream);
    buf_free(&d->attrs);
    mount__slot_free(&d->m->ledger, d->id);
    mount__node_unpin(d->m, mount__node_find(d->m, d->ino));
    free(d);
}

static void wake(struct dir *d)
{
    struct list todo;
    list_init(&todo);
    d->refs++;
    for (struct list *l; (l = list_pop_front(&d->waiters));) list_push_back(&todo, l);
    for (struct list *l; (l = list_pop_front(&todo));) step(container_of(l, struct request, parked));
    dir_unref(d);
}

static void reply_err(struct request *r, int status)
{
    struct dir *d = r->dir;
    mount__reply_err(r, status);
    dir_unref(d);
}

/* ---- the parent ---- */

static void on_up(struct kv_call *call, const struct kv_reply *reply)
{
    struct dir *d = call->arg;
    d->asking_up = false;
    if (d->refs == 0) return;
    d->parent = reply->status < 0 ? d->ino : reply->attr.ino;      /* a removed directory: the listing will say so */
    wake(d);
}

/* True if the request has to wait for it. */
static bool needs_up(struct request *r)
{
    struct dir *d = r->dir;
    if (r->off >= 2 || d->parent) return false;
    if (d->asking_up) return true;
    d->asking_up = true;
    const struct kv_op op = {.code = KV_LOOKUP, .ino = mount__inode_of(d->ino), .name = slice_str("..")};
    d->up = (struct kv_call){.op = op, .deadline = mount__deadline(d->m), .done = on_up, .arg = d};
    mount__call(d->m, &d->up);
    return d->asking_up;
}

/* ---- pages ---- */

static bool sane(struct slice name) { return name.n > 0 && name.n <= FS_NAME_MAX && !memchr(name.p, '\0', name.n); }

/* Not a request's own business: whatever becomes of the request that asked, the stream gets the page. */
static int take_page(struct dir *d, const struct kv_reply *reply)
{
    struct reader in = reader_of(reply->data);
    struct slice name;
    struct fs_attr attr;
    dir__begin_page(&d->stream, reply->off == 1);
    buf_clear(&d->attrs);
    while (kv_dirent_next(&in, &name, &attr)) {
        if (!sane(name)) return QE_FRAME;
        dir__add(&d->stream, name, attr.ino, attr.mode);
        if (mount__lends_freely(d->m, d->ino)) buf_append(&d->attrs, &attr, sizeof attr);
    }
    return in.bad || (!d->stream.ended && d->stream.count == 0) ? QE_FRAME : 0;
}

static void finish_page(struct request *r, const struct kv_reply *reply)
{
    struct dir *d = r->dir;
    if (r->phase == REQUEST_PARKED) return reply_err(r, reply->status);      /* interrupted */
    d->busy = false;
    int err = reply->status < 0 ? reply->status : take_page(d, reply);
    d->refs++;
    if (err) {
        dir__fetch_failed(&d->stream, reply->status >= 0);
        reply_err(r, err);
    } else {
        step(r);
    }
    wake(d);
    dir_unref(d);
}

/* A server that reopens the directory for each request uses only the start of its first page. */
static void ask_page(struct request *r)
{
    struct dir *d = r->dir;
    d->busy = true;
    struct slice after = buf_slice(&d->stream.after);
    size_t bytes = after.n && !d->stream.has_page ? min_u64(2 * r->size, PAGE_BYTES) : PAGE_BYTES;
    r->call.op = (struct kv_op){.code = KV_READDIR, .ino = d->ino, .len = bytes, .name = after};
    mount__send(r);
}

/* ---- replies ---- */

static bool add(struct request *r, struct buf *out, const char *name, const struct fuse_entry_param *e, uint64_t next)
{
    size_t room = r->size - out->n;
    char *at = (char *)out->p + out->n;
    size_t n = r->plus ? fuse_add_direntry_plus(r->req, at, room, name, e, (off_t)next)
                       : fuse_add_direntry(r->req, at, room, name, &e->attr, (off_t)next);
    if (n > room) return false;
    out->n += n;
    return true;
}

/* "." and "..", as far as the request begins before them. */
static bool add_dots(struct request *r, struct buf *out)
{
    if (r->dir->lists_snapshots && r->off == 0) {
        struct stat st = {.st_ino = r->dir->ino | FS_TAG_LIST, .st_mode = S_IFDIR};
        if (!add(r, out, KV_SNAPSHOTS_NAME, &(struct fuse_entry_param){.attr = st}, 1)) return false;
    }
    for (uint64_t at = r->off; at < 2; at++) {
        uint64_t ino = mount__inode_of(at ? r->dir->parent : r->dir->ino);
        struct stat st = {.st_ino = mount__shown_inode(&r->m->root, ino), .st_mode = S_IFDIR};
        if (!add(r, out, at ? ".." : ".", &(struct fuse_entry_param){.attr = st}, at + 1)) return false;
    }
    return true;
}

/* Returns true if the kernel may keep the attributes of the entry, and stores them. */
static bool find_attributes(const struct request *r, size_t index, bool lends, struct fs_attr *attr)
{
    const struct dir *d = r->dir;
    const struct dir_entry *e = &d->stream.entries[index];
    if (d->attrs.n) {
        *attr = ((const struct fs_attr *)d->attrs.p)[index];
        return true;
    }
    if (!lends || !S_ISREG(e->mode)) return false;
    return cache_peek(r->m->cache, (struct loans_name){d->ino, dir__name(&d->stream, e)}, attr) && attr->ino == e->ino;
}

static bool add_entry(struct request *r, struct buf *out, size_t index, bool lends)
{
    const struct dir *d = r->dir;
    const struct dir_entry *e = &d->stream.entries[index];
    const char *name = (const char *)dir__name(&d->stream, e).p;
    struct fuse_entry_param entry = {.attr = {.st_ino = mount__shown_inode(&r->m->root, e->ino), .st_mode = e->mode}};
    struct fs_attr attr;
    if (r->plus && fuse_add_direntry_plus(r->req, NULL, 0, name, &entry, 0) > r->size - out->n) return false;
    if (r->plus && find_attributes(r, index, lends, &attr)) {
        /* The name of a file is recorded only to take it back, which a snapshot never needs. */
        buf_clear(&r->dentry[0]);
        if (S_ISDIR(attr.mode) || !d->attrs.n) mount__dentry_key(&r->dentry[0], d->ino, name);
        entry = mount__entry_of(r, &attr);
    }
    return add(r, out, name, &entry, e->offset);
}

/* Returns whether the caller examines what it lists. */
static bool note_lister(const struct request *r)
{
    pid_t thread = fuse_req_ctx(r->req)->pid;
    uint64_t now = clock_now(r->m->clock);
    listers__listed(&r->m->listers, thread, r->dir->ino, now);
    return listers__examines(&r->m->listers, thread, now);
}

static void reply_from_page(struct request *r, size_t first)
{
    struct dir *d = r->dir;
    struct buf *out = &r->m->scratch;
    buf_clear(out);
    buf_reserve(out, r->size);
    size_t end = first;
    bool may_lend = r->plus && !fs_tag_of(d->ino) && mount__names_lends_files(r), lends = may_lend && note_lister(r);
    size_t last = d->stream.count;
    if (lends) last = min_u64(last, first + LENT_ENTRIES);
    if (may_lend && !lends && r->off == 0 && last > 2 * TRIAL_ENTRIES) last = TRIAL_ENTRIES;
    for (bool room = add_dots(r, out); room && end < last; end += room) room = add_entry(r, out, end, lends);
    dir__replied(&d->stream, first, end);
    mount__reply_data(r, buf_slice(out));
    cache_replied(d->m->cache);
    dir_unref(d);
}

/* ---- what to do next ---- */

static bool is_in_snapshot(uint64_t ino) { return fs_tag_of(ino) && fs_tag_of(ino) != FS_TAG_LIST; }

/* In a snapshot, the first page comes with the opening. */
static bool has_unread_page(const struct dir *d) { return is_in_snapshot(d->ino) && !d->stream.replied_end; }

static void step(struct request *r)
{
    struct dir *d = r->dir;
    size_t first;
    bool up = needs_up(r);      /* first: an immediate answer runs the other waiters */
    if (d->busy) return mount__park(r, &d->waiters);
    if (r->rewinds && !has_unread_page(d)) dir__rewind(&d->stream);
    r->rewinds = false;
    if (!dir__seek(&d->stream, r->off, &first)) return ask_page(r);
    if (up) return mount__park(r, &d->waiters);
    reply_from_page(r, first);
}

/* The root of a sub-directory mount may have been opened before its inode was known. */
static void accept_unchecked(struct mount *m, uint64_t id)
{
    struct dir *d = mount__slot_object(&m->ledger, id);
    struct slot *slot = mount__slot(&m->ledger, id);
    slot->unchecked = false;
    if (d->ino != FUSE_ROOT_ID) return;
    mount__node_pin(m, mount__node_get(m, m->root.ino));
    mount__node_unpin(m, mount__node_find(m, d->ino));
    slot->target = d->stream.dir = d->parent = d->ino = m->root.ino;
}

static void read_dir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, const struct fuse_file_info *fi, bool plus)
{
    if (mount__slot_of(req, fi)->unchecked) {
        if (mount__recheck(req, ino, R_OK)) return;
        accept_unchecked(fuse_req_userdata(req), fi->fh);
    }
    struct request *r = mount__begin(req, KV_READDIR, ino, finish_page);
    if (!r) return;
    r->dir = mount__slot_object(&r->m->ledger, fi->fh);
    r->dir->refs++;
    r->size = min_u64(size, MOUNT_IO_MAX);
    r->off = (uint64_t)off;
    r->rewinds = off == 0;
    r->plus = plus;
    step(r);
}

void mount__op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
    read_dir(req, ino, size, off, fi, false);
}

void mount__op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
    read_dir(req, ino, size, off, fi, true);
}

static struct dir *dir_new(struct mount *m, uint64_t ino)
{
    struct dir *d = xcalloc(1, sizeof(*d));
    d->m = m;
    d->ino = ino;
    if (ino == m->root.ino) d->parent = ino;
    d->refs = 1;
    d->stream = (struct dir_stream){.offsets = &m->offsets, .dir = mount__inode_of(ino)};
    mount__node_pin(m, mount__node_get(m, ino));
    list_init(&d->waiters);
    list_push_back(&m->dirs, &d->link);
    return d;
}

struct dir *mount__dir_restore(struct mount *m, uint64_t id)
{
    struct dir *d = dir_new(m, mount__slot(&m->ledger, id)->target);
    d->id = id;
    return d;
}

static void open_dir(fuse_req_t req, fuse_ino_t ino, const struct fuse_file_info *fi, bool unchecked,
                     const struct kv_reply *page)
{
    struct mount *m = fuse_req_userdata(req);
    struct dir *d = dir_new(m, ino);
    struct fuse_file_info out = *fi;
    if (page && take_page(d, page)) dir__fetch_failed(&d->stream, true);
    d->lists_snapshots = mount__export_seeks_snapshots(req, ino);
    out.fh = d->id = mount__slot_new(&m->ledger, (struct slot){.kind = SLOT_DIRECTORY, .target = ino}, d);
    mount__slot(&m->ledger, d->id)->unchecked = unchecked;
    if (!mount__answer_open(req, &out)) dir_unref(d);
}

static void finish_open(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_stale(r, reply->status);
    open_dir(r->req, r->call.op.ino, &r->fi, mount__caller_is_unchecked(r->req, r->call.op.ino), reply);
    mount__end(r);
}

/* Many programs take an error of readdir() for the end of the directory. The opening therefore fetches the first page,
 * and fails for a volume that the snapshot omits. */
static void open_permitted(struct request *r)
{
    r->call.op.len = PAGE_BYTES;
    r->finish = finish_open;
    mount__send(r);
}

/* The LOOKUP before it has confirmed the directory; there is nothing to ask outside a snapshot. */
void mount__op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    bool unchecked = mount__caller_is_unchecked(req, ino);
    if (!unchecked && mount__refuse_access(req, ino, R_OK)) return;
    if (!is_in_snapshot(ino)) return open_dir(req, ino, fi, unchecked, NULL);
    struct request *r = mount__begin(req, KV_READDIR, ino, NULL);
    if (!r) return;
    r->fi = *fi;
    mount__unless_withdrawn(r, R_OK, open_permitted);
}

void mount__op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    const struct mount *m = fuse_req_userdata(req);
    dir_unref(mount__slot_object(&m->ledger, fi->fh));
    mount__answer_err(req, 0);
}

static void save_offset(const struct dir_stream *s, uint32_t offset, struct slice name, struct buf *out)
{
    put_u64(out, s->dir);
    put_u32(out, offset);
    put_slice16(out, name);
}

void mount__dirs_save(const struct mount *m, struct buf *out)
{
    list_for_each(l, &m->dirs)
    {
        const struct dir_stream *s = &container_of(l, struct dir, link)->stream;
        if (s->after.n) save_offset(s, s->after_offset, buf_slice(&s->after), out);
        for (size_t i = s->replied_first - (s->replied_first > 0); i < s->replied_end; i++)
            save_offset(s, s->entries[i].offset, dir__name(s, &s->entries[i]), out);
    }
}

/* After all requests have been answered. */
void mount__dirs_free(struct mount *m)
{
    while (!list_empty(&m->dirs)) {
        struct dir *d = container_of(m->dirs.next, struct dir, link);
        check(d->refs == 1);
        dir_unref(d);
    }
    offsets__free(&m->offsets);
}
