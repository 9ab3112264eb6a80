/* recheck.c - checks the request of an unchecked caller against the root's real permissions. */
#include <sys/stat.h>

#include "fs/access.h"
#include "mount/caller/caller.h"
#include "mount/quickstat/state.h"

/* After ESTALE the kernel follows the path once more. The caller then waits in its GETATTR, where it holds no lock that
 * would make other callers unkillable. However, ESTALE for a cached name would detach the mounts below that name,
 * and a hidden caller may be in mkdir(2), which would return the error. */
bool mount__recheck_by_kernel(fuse_req_t req, uint64_t parent, const char *name)
{
    struct mount *m = fuse_req_userdata(req);
    if (!mount__caller_is_unchecked(req, parent) || m->quickstat->replaying) return false;
    struct unchecked_thread *caller = quickstat__find_unchecked(m, fuse_req_ctx(req)->pid);
    struct buf key = {0};
    mount__dentry_key(&key, parent, name);
    bool may_be_cached = m->nodes.incomplete || (key.n && mount__dentry_get(&m->nodes.dentries, buf_slice(&key)));
    buf_free(&key);
    if (may_be_cached || caller->is_hidden) return false;
    caller->repeats_path = true;
    mount__answer_err(req, -ESTALE);
    return true;
}

static bool is_user(void *req, uint32_t uid) { return fuse_req_ctx(req)->uid == uid; }

static bool is_in_group(void *req, uint32_t gid) { return mount__caller_in_group(req, gid); }

static bool is_permitted(const struct request *r, struct slice acl)
{
    const struct fs_attr closed = {.mode = S_IFDIR, .uid = r->attr.uid}; /* Only a capability opens it. */
    return fs_grants(&r->attr, acl, (struct fs_process){is_user, is_in_group, r->req}, r->rights) ||
           mount__caller_may(r->req, &closed, r->rights, 0, RIGHTS_GRANTED);
}

static void replay(struct request *r)
{
    struct mount *m = r->m;
    struct buf request = r->data;
    r->data = (struct buf){0};
    r->timing.operation = NULL;
    mount__answer_none(r->req);
    mount__end(r);
    mount__root_translate(&m->root, request.p, request.n);
    m->quickstat->replaying = true;
    mount__replay(m, buf_slice(&request));
    m->quickstat->replaying = false;
    buf_free(&request);
}

static void finish_acl(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0 && reply->status != -ENODATA) return mount__reply_err(r, reply->status);
    if (!is_permitted(r, reply->status < 0 ? (struct slice){0} : reply->data)) return mount__reply_err(r, -EACCES);
    replay(r);
}

static void finish_attributes(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_err(r, reply->status);
    r->attr = reply->attr;
    r->call.op = quickstat__op_of(r->m, ROOT_ACL);
    r->finish = finish_acl;
    mount__send(r);
}

bool mount__recheck(fuse_req_t req, unsigned rights)
{
    const struct mount *m = fuse_req_userdata(req);
    if (m->quickstat->replaying) return false;
    struct request *r = mount__begin(req, KV_GETATTR, quickstat__root(m), finish_attributes);
    if (!r) return true;
    r->rights = rights;
    mount__upgrade_keep(r);
    mount__send(r);
    return true;
}
