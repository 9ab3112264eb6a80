/* recheck.c - holds the request of a caller that has had a quick reply, until the real replies allow it. */
#include <sys/stat.h>

#include "fs/access.h"
#include "mount/caller/caller.h"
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

static void replay(struct request *r)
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
    m->quickstat->replaying = true;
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
    replay(r);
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
    const struct unchecked_thread *caller = quickstat__find_unchecked(req, parent);
    if (m->quickstat->replaying) return false;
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
