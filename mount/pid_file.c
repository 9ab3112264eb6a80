/* pid_file.c - see pid_file.h. */
#include "mount/pid_file.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "kv/pid_lock.h"
#include "mount/caller/family.h"
#include "mount/former_holders.h"
#include "mount/proc_status.h"
#include "util/fatal.h"

enum { DECIMAL = 10, ID_COLUMNS_MAX = 10 /* UUCP and X11 pad the id to this width */ };
enum { BYTES_MAX = 512, SMALL_IDS = 1000, DRAFTS_MAX = 4096 };

struct pid_files {
    struct list held;
    struct omap *drafts; /* the SLOT_PID_DRAFT of each inode */
    int exits;           /* an epoll descriptor for the processes of the held ones */
};

/* A pid file whose lock is held. Its slot is the lock's handle and owner. */
struct pid_file {
    struct list link;
    struct mount *m;
    uint64_t slot, ino;
    int process;          /* a pidfd */
    struct kv_call names; /* Its done() is NULL unless it is in flight. */
    struct timer removal; /* The callbacks of the lock client, which can notice that, must not release a lock. */
    bool becomes_draft;   /* at that removal */
};

static struct pid_file *file_of(struct list *link) { return container_of(link, struct pid_file, link); }

static struct pid_file *find(const struct mount *m, uint64_t ino)
{
    list_for_each(l, &m->locks.pid_files->held)
    {
        if (file_of(l)->ino == ino) return file_of(l);
    }
    return NULL;
}

static struct kv_lock_call lock_call_for(uint64_t ino)
{
    return (struct kv_lock_call){.ino = ino | KV_PID_LOCK,
                                 .lock = {.kind = KV_LOCK_FLOCK, .type = KV_LOCK_EXCLUSIVE, .last = KV_LOCK_EOF}};
}

/* ---- names and drafts ---- */

enum { NAME_FITS = 1, NAME_IS_OTHER = 2 };

static unsigned classify(struct slice name)
{
    char text[FS_NAME_MAX + 1];
    snprintf(text, sizeof text, "%.*s", (int)name.n, (const char *)name.p);
    return strcasestr(text, "pid") || strcasestr(text, "lock") || strcasestr(text, "lck") ? NAME_FITS : NAME_IS_OTHER;
}

static bool fits(const struct buf *dentry)
{
    return dentry->n && classify(mount__dentry_name(buf_slice(dentry))) == NAME_FITS;
}

static uint64_t file_at(const struct request *r, unsigned dentry)
{
    return mount__dentry_get(&r->m->nodes.dentries, buf_slice(&r->dentry[dentry]));
}

/* A mount that has crashed may know none of the names, and then assumes that one fits. */
static bool is_misnamed(const struct mount *m, uint64_t ino)
{
    return mount__dentry_classify(&m->nodes.dentries, ino, classify) == NAME_IS_OTHER;
}

static uint64_t find_draft(const struct mount *m, uint64_t ino)
{
    struct slice slot;
    return omap_get(m->locks.pid_files->drafts, ORDERED_KEY(ino), &slot) ? load_u64(slot.p) : 0;
}

static void drop_draft(struct mount *m, uint64_t ino)
{
    const uint64_t slot = find_draft(m, ino);
    if (!slot) return;
    omap_del(m->locks.pid_files->drafts, ORDERED_KEY(ino));
    mount__slot_free(&m->ledger, slot);
}

/* A program gives its draft a name at once, so the drafts with the lowest inode numbers are data. */
static void enter_draft(struct mount *m, uint64_t slot)
{
    struct omap *drafts = m->locks.pid_files->drafts;
    struct omap_iter oldest;
    uint8_t value[sizeof slot];
    if (omap_count(drafts) == DRAFTS_MAX && omap_seek(&oldest, drafts, ORDERED_KEY(0)))
        drop_draft(m, mount__slot(&m->ledger, load_u64(omap_iter_value(&oldest).p))->target);
    store_u64(value, slot);
    omap_put(drafts, ORDERED_KEY(mount__slot(&m->ledger, slot)->target), slice_of(value, sizeof value));
}

static void add_draft(struct mount *m, uint64_t ino, uint32_t process)
{
    drop_draft(m, ino);
    enter_draft(
        m, mount__slot_new(&m->ledger, (struct slot){.kind = SLOT_PID_DRAFT, .target = ino, .pid = process}, NULL));
}

/* ---- holding the lock ---- */

static int open_process(uint32_t process) { return (int)syscall(SYS_pidfd_open, process, 0); }

static void on_removal(struct timer *timer);

static struct pid_file *watch(struct mount *m, uint64_t slot, int process)
{
    struct pid_file *f = xmalloc(sizeof *f);
    *f = (struct pid_file){.m = m, .slot = slot, .ino = mount__slot(&m->ledger, slot)->target, .process = process};
    f->removal = (struct timer){.fire = on_removal, .arg = f};
    list_push_back(&m->locks.pid_files->held, &f->link);
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = f};
    fatal_unless(epoll_ctl(m->locks.pid_files->exits, EPOLL_CTL_ADD, process, &event) == 0,
                 "watch the process of a pid file");
    return f;
}

/* A child of the mount can have a copy of the descriptor, so closing it would not end the watch. */
static void unwatch(struct pid_file *f)
{
    list_remove(&f->link);
    if (f->names.done) mount__call_cancel(f->m, &f->names);
    clock_disarm(f->m->clock, &f->removal);
    epoll_ctl(f->m->locks.pid_files->exits, EPOLL_CTL_DEL, f->process, NULL);
    close(f->process);
    free(f);
}

static void forget(struct mount *m, uint64_t slot)
{
    list_for_each_safe(l, next, &m->locks.pid_files->held)
    {
        if (file_of(l)->slot == slot) unwatch(file_of(l));
    }
    mount__slot_free(&m->ledger, slot);
}

static void release(struct mount *m, uint64_t slot)
{
    const uint64_t table = mount__slot(&m->ledger, slot)->target | KV_PID_LOCK;
    forget(m, slot);
    kv_locks_close(m->locks.client, table, slot);
}

static void on_removal(struct timer *timer)
{
    const struct pid_file *f = timer->arg;
    if (f->becomes_draft) add_draft(f->m, f->ino, mount__slot(&f->m->ledger, f->slot)->pid);
    release(f->m, f->slot);
}

static void release_soon(struct pid_file *f, bool becomes_draft)
{
    f->becomes_draft = becomes_draft;
    clock_arm(f->m->clock, &f->removal, 0);
}

/* ---- workers ---- */

/* Returns one of the slots whose lock the process holds, or NULL. */
static const struct slot *pid_file_of(const struct mount *m, pid_t process)
{
    list_for_each(l, &m->locks.pid_files->held)
    {
        const struct slot *file = mount__slot(&m->ledger, file_of(l)->slot);
        if (file->pid == (uint32_t)process) return file;
    }
    return NULL;
}

static bool is_plain_fork(const struct family_member *child, struct family_member *parent)
{
    return family__describe(child->parent, parent) && parent->name == child->name;
}

static uint8_t digest_of(uint64_t name) { return (uint8_t)(name % UINT8_MAX + 1); }

void mount__pid_file_note_open(struct mount *m, struct handle *h)
{
    struct slot *opener = mount__slot(&m->ledger, h->opener);
    struct family_member self, parent;
    if (list_empty(&m->locks.pid_files->held) || !mount__slot(&m->ledger, h->id)->writable) return;
    const struct slot *file = family__describe((pid_t)opener->pid, &self) ? pid_file_of(m, self.parent) : NULL;
    if (!file || !is_plain_fork(&self, &parent)) return;
    opener->worker_name = digest_of(self.name);
    const struct slot worker = {.kind = SLOT_WORKER, .target = h->id, .pid = (uint32_t)file->server};
    h->worker = mount__slot_new(&m->ledger, worker, NULL);
}

static void restore_worker(struct mount *m, uint64_t slot)
{
    const uint64_t handle = mount__slot(&m->ledger, slot)->target;
    const struct slot *file = mount__slot_find(&m->ledger, handle);
    struct handle *h = file && file->kind == SLOT_FILE ? mount__slot_object(&m->ledger, handle) : NULL;
    if (h && !h->worker)
        h->worker = slot;
    else
        mount__slot_free(&m->ledger, slot);
}

/* Returns the opener of the handle if that is a worker of the pid file's server and has lost its parent, or else 0. */
static pid_t orphan_of(const struct mount *m, const struct handle *h, uint64_t slot)
{
    const uint32_t server = h->worker ? mount__slot(&m->ledger, h->worker)->pid : 0;
    if (server != mount__slot(&m->ledger, slot)->server) return 0;
    const struct slot *opener = h->opener ? mount__slot(&m->ledger, h->opener) : NULL;
    struct family_member status;
    if (!opener || !opener->worker_name || !family__describe((pid_t)opener->pid, &status)) return 0;
    return digest_of(status.name) == opener->worker_name && !pid_file_of(m, status.parent) ? status.process : 0;
}

static void on_relocked(struct kv_lock_call *call, int status) { free(call); }

/* `quorumfs locks` shows the process of the latest request. */
static void relock(const struct pid_file *f, uint32_t process)
{
    struct kv_lock_call *call = xmalloc(sizeof *call);
    *call = lock_call_for(f->ino);
    call->handle = call->lock.owner = f->slot;
    call->lock.pid = process;
    call->done = on_relocked;
    kv_locks_submit(f->m->locks.client, call);
}

/* The process of the slot has ended, and is no longer watched. */
static void pass_on(struct mount *m, uint64_t slot)
{
    list_for_each(l, &m->handles)
    {
        const pid_t orphan = orphan_of(m, container_of(l, struct handle, link), slot);
        const int process = orphan ? open_process((uint32_t)orphan) : -1;
        if (process < 0) continue;
        mount__slot(&m->ledger, slot)->pid = (uint32_t)orphan;
        return relock(watch(m, slot, process), (uint32_t)orphan);
    }
    release(m, slot);
}

/* ---- the end of a lock ---- */

/* The review of former holders finds the workers that still have their parent. */
void mount__pid_file_lost(struct mount *m, uint64_t slot)
{
    mount__holders_add(m, mount__slot(&m->ledger, slot)->pid, NULL);
    list_for_each(l, &m->handles)
    {
        const pid_t orphan = orphan_of(m, container_of(l, struct handle, link), slot);
        if (orphan) mount__holders_add(m, (uint32_t)orphan, NULL);
    }
    forget(m, slot);
}

int mount_exit_fd(const struct mount *m) { return m->locks.pid_files->exits; }

void mount_note_exits(struct mount *m)
{
    for (struct epoll_event event; epoll_wait(m->locks.pid_files->exits, &event, 1, 0) == 1;) {
        const uint64_t slot = ((const struct pid_file *)event.data.ptr)->slot;
        unwatch(event.data.ptr);
        pass_on(m, slot);
    }
}

static void on_names_counted(struct kv_call *call, const struct kv_reply *reply)
{
    struct pid_file *f = call->arg;
    call->done = NULL;
    if (reply->status == -ENOENT || (reply->status >= 0 && reply->attr.nlink == 0)) release_soon(f, false);
}

/* Some programs link the file to its final name, and then remove the first one. */
static void note_removal(struct mount *m, uint64_t ino)
{
    struct node *n = mount__node_find(m, ino);
    struct pid_file *f = find(m, ino);
    if (n) n->may_get_pid = false;
    if (!mount__dentry_classify(&m->nodes.dentries, ino, classify)) drop_draft(m, ino);
    if (!f || f->names.done) return;
    f->names = (struct kv_call){.op = {.code = KV_GETATTR, .ino = ino}, .done = on_names_counted, .arg = f};
    mount__call(m, &f->names);
}

static void note_lost_name(struct mount *m, uint64_t ino, const struct buf *dentry)
{
    struct pid_file *f = find(m, ino);
    if (f && mount__slot(&m->ledger, f->slot)->needs_name && fits(dentry) && is_misnamed(m, ino)) release_soon(f, true);
}

static bool exchanges(const struct kv_op *op) { return op->code == KV_RENAME && op->flags & FS_RENAME_EXCHANGE; }

void mount__pid_file_moved(const struct request *r, uint64_t removed)
{
    const bool renames = r->call.op.code == KV_RENAME;
    if (renames) note_lost_name(r->m, file_at(r, 1), &r->dentry[0]);
    note_lost_name(r->m, exchanges(&r->call.op) ? file_at(r, 0) : removed, &r->dentry[renames]);
    note_removal(r->m, removed);
}

static void note_size(struct mount *m, const struct fs_attr *attr)
{
    if (attr->size <= BYTES_MAX) return;
    struct pid_file *f = find(m, attr->ino);
    if (f) release_soon(f, false);
    drop_draft(m, attr->ino);
}

/* ---- requests that wait for the lock client ---- */

struct wait {
    struct kv_lock_call call;
    void (*finish)(struct request *r, const struct kv_reply *reply);
    void (*send)(struct request *r);
    struct buf data; /* of a WRITE, or the name of a LINK */
    int process;
};

static void on_cancel(struct request *r, const struct kv_reply *reply) { kv_locks_abandon(r->lock, reply->status); }

static struct wait *begin_wait(struct request *r, uint64_t ino, void (*done)(struct kv_lock_call *call, int status))
{
    struct wait *w = xmalloc(sizeof *w);
    *w = (struct wait){.call = lock_call_for(ino), .finish = r->finish};
    w->call.timeout = r->m->soft_timeout_ms * NS_PER_MS;
    w->call.done = done;
    w->call.arg = r;
    r->phase = REQUEST_PARKED;
    r->finish = on_cancel;
    r->lock = &w->call;
    return w;
}

static void end_wait(struct wait *w, int status)
{
    struct request *r = w->call.arg;
    r->finish = w->finish;
    if (status)
        r->finish(r, &(struct kv_reply){.status = status});
    else
        w->send(r);
    buf_free(&w->data);
    free(w);
}

/* ---- the creator ---- */

/* Returns the number that is alone on the first line, or 0. */
static uint64_t first_number(struct slice text)
{
    size_t n = 0;
    uint64_t number = 0;
    while (n < text.n && n < ID_COLUMNS_MAX && text.p[n] == ' ') n++;
    for (; n < text.n && n < ID_COLUMNS_MAX && isdigit(text.p[n]); n++) number = number * DECIMAL + text.p[n] - '0';
    return n == text.n || text.p[n] == '\n' || text.p[n] == '\r' ? number : 0;
}

/* Returns the process that the caller means by the id, or 0. In `(set -C; echo $$ >FILE)`, a subshell writes the id of
 * its parent. A copy of that file by cp(1) does not count, because that child has another name. */
static uint32_t process_named(pid_t caller, uint64_t id)
{
    struct family_member self, parent;
    if (!id || !proc_is_own() || !family__describe(caller, &self)) return 0;
    if ((uint64_t)self.own_id == id) return (uint32_t)self.process;
    return is_plain_fork(&self, &parent) && (uint64_t)parent.own_id == id ? (uint32_t)parent.process : 0;
}

static void on_locked(struct kv_lock_call *call, int status)
{
    struct wait *w = container_of(call, struct wait, call);
    struct request *r = call->arg;
    const bool writes = r->call.op.code == KV_WRITE;
    if (status) {
        close(w->process);
        mount__slot_free(&r->m->ledger, call->handle);
        if (writes) r->node->may_get_pid = true;
    } else {
        drop_draft(r->m, watch(r->m, call->handle, w->process)->ino);
        r->pid_file.is_first_write = writes;
    }
    end_wait(w, status);
}

/* Returns false, and leaves the request alone, if the process has ended. */
static bool take_lock(struct request *r, struct slot file, void (*send)(struct request *r))
{
    const int pidfd = open_process(file.pid);
    if (pidfd < 0 && errno == ESRCH) return false;
    if (pidfd < 0) {
        trace_error(r->m->trace, "mount: cannot watch process %u for its pid file: %s", file.pid, err_text(-errno));
        r->finish(r, &(struct kv_reply){.status = -ENOLCK});
        return true;
    }
    const struct slot *earlier = pid_file_of(r->m, (pid_t)file.pid);
    file.kind = SLOT_PID_FILE;
    file.server = earlier ? earlier->server : file.pid;
    struct wait *w = begin_wait(r, file.target, on_locked);
    w->send = send;
    w->process = pidfd;
    w->call.handle = w->call.lock.owner = mount__slot_new(&r->m->ledger, file, NULL);
    w->call.lock.pid = file.pid;
    struct slice *borrowed = r->call.op.code == KV_LINK ? &r->call.op.name : &r->call.op.data;
    put_bytes(&w->data, *borrowed);
    *borrowed = buf_slice(&w->data);
    kv_locks_submit(r->m->locks.client, &w->call);
    return true;
}

static bool before_write(struct request *r, void (*send)(struct request *r))
{
    const struct kv_op *op = &r->call.op;
    if (!r->node || !r->node->may_get_pid || r->fi.writepage) return false;
    r->node->may_get_pid = false;
    mount__slot(&r->m->ledger, r->fi.fh)->database.may_get_pid = false;
    if (op->off || op->data.n > BYTES_MAX) return false;
    const uint64_t id = first_number(op->data);
    const struct slot file = {
        .target = r->node->ino, .pid = process_named(fuse_req_ctx(r->req)->pid, id), .needs_name = id < SMALL_IDS};
    if (!file.pid) return false;
    if (!file.needs_name || !is_misnamed(r->m, file.target)) return take_lock(r, file, send);
    add_draft(r->m, file.target, file.pid);
    return false;
}

/* The id of a draft's process may have been reused, and other programs do not publish its pid file. */
static bool before_naming(struct request *r, uint64_t ino, const struct buf *dentry, void (*send)(struct request *r))
{
    struct pid_file *f = find(r->m, ino);
    const uint64_t draft = find_draft(r->m, ino);
    if ((!f && !draft) || !fits(dentry)) return false;
    if (f && f->becomes_draft) clock_disarm(r->m->clock, &f->removal);
    if (f) return false;
    const struct slot file = {.target = ino, .pid = mount__slot(&r->m->ledger, draft)->pid, .needs_name = true};
    return family__descends_from(fuse_req_ctx(r->req)->pid, (pid_t)file.pid) && take_lock(r, file, send);
}

bool mount__pid_file_send(struct request *r, void (*send)(struct request *r))
{
    const struct kv_op *op = &r->call.op;
    if (op->code == KV_WRITE) return before_write(r, send);
    if (op->code == KV_LINK) return before_naming(r, op->ino, &r->dentry[0], send);
    if (op->code != KV_RENAME) return false;
    return before_naming(r, file_at(r, 0), &r->dentry[1], send) ||
           (exchanges(op) && before_naming(r, file_at(r, 1), &r->dentry[0], send));
}

/* Two servers that start together both remove a stale file, and the slower one can hit the new file before it is
 * locked. Its creator must not believe that it has a pid file. */
static bool fail_if_removed(struct request *r, const struct kv_reply *reply)
{
    r->pid_file.is_first_write = false;
    if (reply->status < 0 || reply->attr.nlink) return false;
    struct pid_file *f = find(r->m, r->node->ino);
    if (f) release_soon(f, false);
    r->finish(r, &(struct kv_reply){.status = -ESTALE});
    return true;
}

/* ---- a rival ---- */

/* Returns the next of the files that the request would remove, move or truncate, or 0. */
static uint64_t next_target(struct request *r)
{
    const struct kv_op *op = &r->call.op;
    const unsigned index = r->pid_file.tests++;
    if (op->code == KV_SETATTR) return index == 0 ? op->ino : 0;
    const unsigned names = op->code == KV_RENAME ? 2 : op->code == KV_UNLINK;
    return index < names ? file_at(r, names - 1 - index) : 0;
}

static void on_tested(struct kv_lock_call *call, int status)
{
    const bool is_held = !status && call->lock.type != KV_LOCK_NONE;
    end_wait(container_of(call, struct wait, call), is_held ? -EBUSY : status);
}

/* A test of the lock waits for the eviction of a silent holder, and briefly for a release that is on its way. The
 * change is sent again if the lock is free by then. */
bool mount__pid_file_reply(struct request *r, const struct kv_reply *reply, void (*send)(struct request *r))
{
    if (reply->status >= 0 && kv_is_change(r->call.op.code)) note_size(r->m, &reply->attr);
    if (r->pid_file.is_first_write) return fail_if_removed(r, reply);
    if (reply->status != -EBUSY || r->m->stopping) return false;
    uint64_t ino = next_target(r);
    if (!ino) ino = next_target(r);
    if (!ino) return false;
    struct wait *w = begin_wait(r, ino, on_tested);
    w->send = send;
    w->call.test = true;
    kv_locks_submit(r->m->locks.client, &w->call);
    return true;
}

/* ---- lifetime ---- */

void mount__pid_files_init(struct mount *m)
{
    m->locks.pid_files = xmalloc(sizeof *m->locks.pid_files);
    list_init(&m->locks.pid_files->held);
    m->locks.pid_files->drafts = omap_new();
    m->locks.pid_files->exits = epoll_create1(EPOLL_CLOEXEC);
    fatal_unless(m->locks.pid_files->exits >= 0, "watch the processes of pid files");
}

/* The workers of the servers that live are no orphans, so those are watched first. */
void mount__pid_files_take_over(struct mount *m)
{
    struct buf ended = {0};
    for (uint32_t i = 0; i < m->ledger.count; i++) {
        if (m->ledger.slots[i].kind == SLOT_WORKER) restore_worker(m, mount__slot_id(&m->ledger, i));
        if (m->ledger.slots[i].kind == SLOT_PID_DRAFT) enter_draft(m, mount__slot_id(&m->ledger, i));
        if (m->ledger.slots[i].kind != SLOT_PID_FILE) continue;
        const int process = open_process(m->ledger.slots[i].pid);
        if (process >= 0)
            watch(m, mount__slot_id(&m->ledger, i), process);
        else
            put_u64(&ended, mount__slot_id(&m->ledger, i));
    }
    for (struct reader in = reader_of(buf_slice(&ended)); reader_left(&in);) pass_on(m, get_u64(&in));
    buf_free(&ended);
}

void mount__pid_files_free(struct mount *m)
{
    list_for_each_safe(l, next, &m->locks.pid_files->held) unwatch(file_of(l));
    omap_free(m->locks.pid_files->drafts);
    close(m->locks.pid_files->exits);
    free(m->locks.pid_files);
}
