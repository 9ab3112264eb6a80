/* recheck.c - holds the request of a caller that has had a quick reply, until the real replies allow it. */
#include <sys/stat.h>

#include "fs/access.h"
#include "mount/caller/caller.h"
#include "mount/caller/program.h"
#include "mount/caller/thread.h"
#include "mount/nested.h"
#include "mount/quickstat/state.h"

static bool is_user(void *req, uint32_t uid) { return fuse_req_ctx(req)->uid == uid; }

static bool is_in_group(void *req, uint32_t gid) { return mount__caller_in_group(req, gid); }

bool quickstat__permits(fuse_req_t req, const struct fs_attr *dir, struct slice acl, unsigned rights)
{
    const struct fs_attr closed = {.mode = S_IFDIR, .uid = dir->uid}; /* Only a capability opens it. */
    return fs_grants(dir, acl, (struct fs_process){is_user, is_in_group, req}, rights) ||
           mount__caller_may(req, &closed, rights, 0, RIGHTS_GRANTED);
}

static void replay(struct request *r, bool is_checked)
{
    struct mount *m = r->m;
    struct buf request = r->data;
    uint64_t slot = r->lookup_slot; /* It stays until the handler has its own. */
    r->lookup_slot = 0;
    r->data = (struct buf){0};
    r->timing.operation = NULL;
    mount__answer_none(r->req);
    mount__end(r);
    mount__root_translate(&m->root, request.p, request.n);
    m->quickstat->replaying = is_checked;
    mount__replay(m, buf_slice(&request));
    m->quickstat->replaying = false;
    if (slot) mount__slot_free(&m->ledger, slot);
    buf_free(&request);
}

/* ---- refusals ----
 *
 * The lookup of a name above a nested filesystem cannot return the real error (nested.h). It succeeds instead, and the
 * caller gets the error from its next request, which is about the directory of that name. */

/* A caller that repeats its call after EINTR waits in its GETATTR, and gets the real error there. */
static void interrupt_lookup(struct request *r)
{
    struct unchecked_thread *caller = quickstat__find_unchecked(r->req, r->call.op.ino);
    if (caller) caller->repeats_path = true;
    mount__reply_err(r, -EINTR);
}

static void refuse_in(struct request *r, struct fs_attr dir)
{
    if (!S_ISDIR(dir.mode)) return interrupt_lookup(r);
    quickstat__mark_unchecked(r->req, dir.ino)->refusal = r->quickstat.refusal;
    mount__order_invalidate(r->m, dir.ino);
    mount__order_entry(r, &dir);
}

static void finish_refused_lookup(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return interrupt_lookup(r);
    struct fs_attr dir = reply->attr;
    dir.ino = mount__alias_under(r->m, dir.ino, r->call.op.ino);
    refuse_in(r, dir);
}

static void refuse(struct request *r, int status)
{
    struct slice dentry = buf_slice(&r->dentry[0]);
    bool is_check = status == -EACCES || status == -ETIMEDOUT;
    enum nesting nesting = is_check ? mount__nesting_of(r->m, dentry) : NESTING_NONE;
    if (nesting == NESTING_NONE) return mount__reply_err(r, status);
    const struct unchecked_thread *caller = quickstat__find_unchecked(r->req, r->call.op.ino);
    if (nesting == NESTING_AT || !caller || !caller->asks_again) return interrupt_lookup(r);
    r->quickstat.refusal = status;
    const struct node *known = mount__node_find(r->m, mount__dentry_get(&r->m->nodes.dentries, dentry));
    if (known) return refuse_in(r, known->attr);
    if (status == -ETIMEDOUT) return interrupt_lookup(r);
    r->call.op = (struct kv_op){.code = KV_LOOKUP, .ino = r->call.op.ino, .name = mount__dentry_name(dentry)};
    r->finish = finish_refused_lookup;
    mount__send(r);
}

/* ---- the check ---- */

static void finish_acl(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0 && reply->status != -ENODATA) return refuse(r, reply->status);
    struct slice acl = reply->status < 0 ? (struct slice){0} : reply->data;
    if (!quickstat__permits(r->req, &r->attr, acl, r->rights)) return refuse(r, -EACCES);
    replay(r, true);
}

static void finish_attributes(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return refuse(r, reply->status);
    r->attr = reply->attr;
    r->call.op = (struct kv_op){.code = KV_GETXATTR, .ino = r->call.op.ino, .name = slice_str(FS_XATTR_ACL_ACCESS)};
    r->finish = finish_acl;
    mount__send(r);
}

static struct request *begin(fuse_req_t req, uint64_t id, unsigned rights)
{
    struct request *r = mount__begin(req, KV_GETATTR, id, finish_attributes);
    if (!r) return NULL;
    r->rights = rights;
    mount__upgrade_keep(r);
    return r;
}

bool mount__recheck(fuse_req_t req, uint64_t id, unsigned rights)
{
    const struct mount *m = fuse_req_userdata(req);
    if (m->quickstat->replaying) return false;
    struct request *r = begin(req, id, rights);
    if (r) mount__send(r);
    return true;
}

/* ---- lookups ----
 *
 * The lookup of a name that the kernel has not cached holds locks, for which other callers wait unkillably. After
 * ESTALE the kernel follows the path once more, and the caller waits in its GETATTR, where it holds none. However,
 * ESTALE for a cached name would detach the mounts below that name, and a hidden caller may be in mkdir(2), which
 * would return the error. */

static void repeat_path(struct request *r, const struct kv_reply *cancelled)
{
    struct unchecked_thread *caller = quickstat__find_unchecked(r->req, r->call.op.ino);
    if (caller) caller->repeats_path = true;
    mount__reply_err(r, -ESTALE);
}

static void inspect_lookup(struct timer *timer)
{
    struct request *r = timer->arg;
    pid_t thread = fuse_req_ctx(r->req)->pid;
    if (proc_is_runnable(thread)) return clock_arm(r->m->clock, timer, clock_now(r->m->clock) + CALLER_POLL_NS);
    if (!thread__looks_up_new_name(thread)) return;
    r->finish = repeat_path;
    mount__cancel(r);
}

bool mount__recheck_lookup(fuse_req_t req, uint64_t parent, const char *name)
{
    struct mount *m = fuse_req_userdata(req);
    struct unchecked_thread *caller = quickstat__find_unchecked(req, parent);
    if (m->quickstat->replaying) return false;
    if (caller->first_told) told__withdraw(&m->quickstat->told, caller->dir, caller->first_told);
    quickstat__save_told(m);
    caller->first_told = 0;
    struct request *r = begin(req, parent, X_OK);
    if (!r) return true;
    mount__nested_watch(r, name);
    if (caller->is_hidden) {
        mount__send(r);
    } else if (mount__name_may_be_cached(m, buf_slice(&r->dentry[0]))) {
        r->quickstat.timer = (struct timer){.fire = inspect_lookup, .arg = r};
        clock_arm(m->clock, &r->quickstat.timer, 0);
        mount__send(r);
    } else {
        repeat_path(r, NULL);
    }
    return true;
}

/* ---- misled callers ---- */

static void finish_proof(struct request *r, const struct kv_reply *reply)
{
    enum root_query query = quickstat__query_of(&r->call.op);
    bool is_absent = reply->status == -ENODATA && r->call.op.code == KV_GETXATTR;
    if (reply->status < 0 && !is_absent) return mount__reply_err(r, reply->status);
    quickstat__note(r->m, quickstat__dir_of(r->m, r->call.op.ino), query, reply);
    replay(r, false);
}

/* The kernel repeats a call after ESTALE, and turns EAGAIN from a SETXATTR into EOPNOTSUPP, which programs ignore. The
 * invalidation lets the mount see the caller's next stat(2). */
bool mount__refuse_misled(fuse_req_t req, uint64_t id, enum directory_use use, const struct new_attributes *sets)
{
    struct mount *m = fuse_req_userdata(req);
    struct told *told = &m->quickstat->told;
    uint64_t dir = quickstat__dir_of(m, id);
    enum root_query needed;
    if (!told__concerns(told, dir, clock_now(m->clock)) && !told__has_old_permissions(told, sets)) return false;
    /* A shell only tests attributes, and would take the error for an empty directory when it expands a pattern. */
    if (use == USE_ENTRIES && program__is_shell(fuse_req_ctx(req)->pid)) return false;
    const struct told_caller caller = quickstat__caller_of(req, dir);
    int verdict = told__judge(told, caller, use, sets, &needed);
    if (verdict == 0) return false;
    if (verdict < 0) {
        quickstat__save_told(m);
        trace_warn(
            m->trace,
            "mount: process %d gets ECANCELED for inode %llu, because it may be using attributes that were out of "
            "date during an outage; repeat its command",
            (int)caller.process, (unsigned long long)mount__inode_of(id));
        mount__order_invalidate(m, id);
        mount__answer_err(req, verdict);
        return true;
    }
    struct request *r = begin(req, id, 0);
    if (!r) return true;
    r->call.op = quickstat__op_of(m, dir, needed);
    r->finish = finish_proof;
    mount__send(r);
    return true;
}
