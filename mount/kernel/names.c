/* names.c - see names.h. */
#include "mount/kernel/names.h"

#include <linux/fuse.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "mount/caller/permission_check.h"
#include "mount/caller/thread.h"
#include "mount/quickstat.h"
#include "mount/state.h"
#include "util/fatal.h"

#define POLL_NS      (NS_PER_MS / 2)
#define EXPIRIES_MAX 4u /* They can wait for a request that needs a notifier thread itself. */

/* 0 for a caller outside the PID namespace of the mount. */
static pid_t thread_of(const struct request *r) { return fuse_req_ctx(r->req)->pid; }

static uint64_t parent_in(const struct buf *dentry) { return load_u64(dentry->p); }

static struct loans_name name_in(const struct buf *dentry)
{
    return (struct loans_name){mount__inode_of(parent_in(dentry)), mount__dentry_name(buf_slice(dentry))};
}

/* A change or an expiry through one of the kernel's inodes for a directory leaves the names of the other as they are.
 */
static bool has_alias(struct mount *m, uint64_t id)
{
    return id != mount__inode_of(id) || mount__alias_possible(m, id);
}

/* ---- receipts ---- */

static struct loans_probe probe_thread(void *mount, int32_t thread)
{
    enum thread_state state;
    if (!thread__find_state(thread, &state)) {
        bool ended = thread__has_ended(thread);
        return (struct loans_probe){.idle = ended, .blocked = !ended};
    }
    if (state == THREAD_IDLE) return (struct loans_probe){.idle = true};
    return (struct loans_probe){.blocked = state == THREAD_BLOCKED, .run_ns = thread__run_time(thread)};
}

/* The other requests can be asynchronous, or come from a page fault or a security module in the middle of a call. */
static bool is_receipt(uint32_t opcode)
{
    switch (opcode) {
    case FUSE_LOOKUP:
    case FUSE_GETATTR:
    case FUSE_OPEN:
    case FUSE_FLUSH:
    case FUSE_OPENDIR:
    case FUSE_READDIR:
    case FUSE_READDIRPLUS:
    case FUSE_CREATE:
    case FUSE_MKNOD:
    case FUSE_MKDIR:
    case FUSE_SYMLINK:
    case FUSE_LINK:
    case FUSE_UNLINK:
    case FUSE_RMDIR:
    case FUSE_RENAME:
    case FUSE_RENAME2:
        return true;
    default:
        return false;
    }
}

static void review_held(struct mount *m)
{
    if (!list_empty(&m->names.held)) clock_arm(m->clock, &m->names.poll, 0);
}

void mount__names_note_request(struct mount *m, const struct fuse_in_header *request)
{
    if (!m->names.enabled || !is_receipt(request->opcode)) return;
    if (loans_receipt(cache_loans(m->cache), (int32_t)request->pid)) review_held(m);
}

/* ---- lending ---- */

bool mount__names_lends_files(const struct request *r)
{
    return r->m->names.enabled && r->m->kernel.can_expire && thread_of(r);
}

double mount__names_lend(const struct request *r, const struct fs_attr *attr)
{
    struct mount *m = r->m;
    bool directory = attr && S_ISDIR(attr->mode);
    if (!m->names.enabled || !r->dentry[0].n || (!directory && !m->kernel.can_expire)) return 0;
    struct loans_name at = name_in(&r->dentry[0]);
    if (directory) loans_found_directory(cache_loans(m->cache), at, attr->ino);
    if (has_alias(m, parent_in(&r->dentry[0])) || (directory && has_alias(m, attr->ino))) return 0;
    if (mount__node_unconfirmed(m, parent_in(&r->dentry[0]))) return 0; /* The mount judges each lookup. */
    if (mount__unchecked_exist(m, parent_in(&r->dentry[0]))) return 0;
    uint64_t timeout = cache_lend_name(m->cache, at, attr, thread_of(r));
    const struct node *n = timeout && attr && !r->plus ? mount__node_find(m, attr->ino) : NULL;
    if (n && n->pages.fills) loans_note_pages(cache_loans(m->cache), thread_of(r));
    m->names.lent += timeout > 0;
    return (double)timeout / (double)NS_PER_S;
}

void mount__names_note_move(struct mount *m, uint64_t id)
{
    const struct node *n = m->names.enabled ? mount__node_find(m, id) : NULL;
    if (n && n->lookups && S_ISDIR(n->attr.mode)) loans_moved_directory(cache_loans(m->cache), id);
}

/* ---- the changes of this mount ---- */

static enum loans_change_kind kind_of(const struct request *r)
{
    if (!r->dentry[1].n) return LOANS_ONE_NAME;
    return r->call.op.flags & FS_RENAME_EXCHANGE ? LOANS_EXCHANGE : LOANS_RENAME;
}

void mount__names_begin_change(struct request *r)
{
    struct loans_name names[2];
    if (!r->m->names.enabled || !r->dentry[0].n || r->naming.change.kind) return;
    for (unsigned i = 0; i < loans_names_of(kind_of(r)); i++) names[i] = name_in(&r->dentry[i]);
    r->naming.thread = thread_of(r);
    r->naming.change = loans_begin_change(cache_loans(r->m->cache), kind_of(r), names);
}

/* After other errors, the change may have been applied, or the kernel's name may be wrong. */
static bool was_refused(const struct request *r)
{
    static const int refusals[] = {ENOTEMPTY, EPERM,  EACCES, ENOSPC, EDQUOT,      EXDEV,
                                   EMLINK,    EINVAL, EROFS,  EBUSY,  ENAMETOOLONG};
    for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++)
        if (r->naming.status == -refusals[i]) return !r->must_complete;
    return false;
}

static void note_created(struct request *r)
{
    const struct nodes *nodes = &r->m->nodes;
    enum kv_code code = r->call.op.code;
    if (code == KV_UNLINK || code == KV_RMDIR || code == KV_RENAME) return;
    uint64_t special = mount__dentry_get(&nodes->special, buf_slice(&r->dentry[0]));
    const struct node *n = mount__node_find(r->m, mount__dentry_get(&nodes->dentries, buf_slice(&r->dentry[0])));
    r->naming.change.created = n ? n->ino : special;
    r->naming.change.has_pages = n && n->pages.fills;
}

void mount__names_end_change(struct request *r)
{
    if (!r->naming.change.kind) return;
    if (was_refused(r)) {
        loans_cancel_change(cache_loans(r->m->cache), r->naming.change);
        return review_held(r->m);
    }
    note_created(r);
    bool corrected = r->naming.status == 0;
    for (unsigned i = 0; i < loans_names_of(r->naming.change.kind); i++)
        corrected &= !has_alias(r->m, parent_in(&r->dentry[i]));
    loans_end_change(cache_loans(r->m->cache), r->naming.change, corrected ? r->naming.thread : 0);
}

/* ---- the gate ---- */

/* Only a timeout releases a rename. */
static enum loans_verdict attempt(struct request *r)
{
    struct loans *loans = cache_loans(r->m->cache);
    if (!r->naming.change.kind) return loans_attempt(loans, mount__inode_of(r->attr.ino), &r->naming.wait);
    return loans_admit_change(loans, r->naming.change, r->naming.wait.since) ? LOANS_TIMED_OUT : LOANS_HELD;
}

static void examine_caller(struct request *r)
{
    if (!r->naming.wait.timeout_at || r->naming.knows_caller) return;
    const enum getattr_purpose purpose = permission_check__purpose(thread_of(r));
    r->naming.knows_caller = purpose != GETATTR_UNKNOWN;
    r->naming.wait.has_looked_up = purpose == GETATTR_FOR_CHANGE;
    r->naming.wait.holds_no_lock = purpose == GETATTR_FOR_WALK;
}

static void poll_soon(struct mount *m) { clock_arm(m->clock, &m->names.poll, clock_now(m->clock) + POLL_NS); }

static void release_held(struct mount *m)
{
    list_for_each_safe(link, next, &m->names.held)
    {
        struct request *r = container_of(link, struct request, parked);
        examine_caller(r);
        const enum loans_verdict verdict = attempt(r);
        if (verdict == LOANS_HELD) continue;
        m->stats.timer_waits += verdict == LOANS_TIMED_OUT;
        list_remove(link);
        r->naming.reply(r);
    }
    if (!list_empty(&m->names.held)) poll_soon(m);
}

static void on_poll(struct timer *timer) { release_held(timer->arg); }

void mount__names_admit(struct request *r, void (*reply)(struct request *r))
{
    struct lent_names *names = &r->m->names;
    if (!names->enabled || (!r->naming.change.kind && !S_ISDIR(r->attr.mode))) return reply(r);
    r->naming.wait = (struct loans_wait){.since = loans_now(cache_loans(r->m->cache))};
    if (attempt(r) != LOANS_HELD) return reply(r);
    r->naming.reply = reply;
    if (list_empty(&names->held)) poll_soon(r->m);
    names->holds++;
    mount__park(r, &names->held);
}

/* ---- expiry ---- */

struct expiry {
    struct list link;
    uint64_t ticket;
    uint8_t names[];
};

static void on_expired(struct mount *m, const struct notice *notice)
{
    struct expiry *e = (struct expiry *)notice->arg;
    if (notice->status == 0) loans_expired(cache_loans(m->cache), notice->ino, e->ticket);
    list_remove(&e->link);
    free(e);
    release_held(m);
}

static bool start_expiry(void *mount, uint64_t dir, struct slice names, uint64_t ticket)
{
    struct mount *m = mount;
    unsigned running = 0;
    list_for_each(link, &m->names.expiries) running++;
    if (!m->kernel.can_expire || running == EXPIRIES_MAX || has_alias(m, dir)) return false;
    struct expiry *e = xmalloc(sizeof *e + names.n);
    e->ticket = ticket;
    memcpy(e->names, names.p, names.n);
    list_push_back(&m->names.expiries, &e->link);
    mount__notify(m, &(struct notice){.ino = dir, .expire = slice_of(e->names, names.n), .arg = e, .done = on_expired});
    return true;
}

/* ---- lifetime ---- */

bool mount__names_outwait(const struct mount *m, struct loans_aftermath *wait)
{
    return loans_outwait(m->names.summary, wait, (struct loans_hooks){.probe = probe_thread}, proc_clock());
}

/* The helper of -o inotify needs the kernel to look every name up. */
void mount__names_init(struct mount *m)
{
    struct lent_names *names = &m->names;
    names->enabled = m->cache_config.bytes && !m->strict && !m->replays_changes && proc_shows_threads();
    names->summary = mmap(NULL, sizeof *names->summary, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    fatal_unless(names->summary != MAP_FAILED, "allocate shared memory");
    names->poll = (struct timer){.fire = on_poll, .arg = m};
    list_init(&names->held);
    list_init(&names->expiries);
    m->cache_config.loans_summary = names->summary;
    m->cache_config.hooks.probe = probe_thread;
    m->cache_config.hooks.expire = start_expiry;
}

void mount__names_free(struct mount *m)
{
    check(list_empty(&m->names.held));
    clock_disarm(m->clock, &m->names.poll);
    list_for_each_safe(link, next, &m->names.expiries) free(container_of(link, struct expiry, link));
    munmap(m->names.summary, sizeof *m->names.summary);
}
