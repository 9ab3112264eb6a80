/* owner.c - see owner.h. */
#include "mount/caller/owner.h"

#include <linux/capability.h>

#include "mount/caller/caller.h"
#include "mount/state.h"

/* It is kept in r->data, followed by the name and the data of the operation. */
struct deferred_change {
    struct kv_op op;
    void (*finish)(struct request *r, const struct kv_reply *reply);
};

static int judge(fuse_req_t req, const struct kv_op *op, const struct fs_attr *attr)
{
    const uint32_t current_times = FS_SET_ATIME_NOW | FS_SET_MTIME_NOW | FS_SET_CTIME;
    bool chowns = op->code == KV_SETATTR && op->flags & (FS_SET_UID | FS_SET_GID);
    bool touches = op->code == KV_SETATTR && !(op->flags & ~current_times);
    if (attr->uid == fuse_req_ctx(req)->uid) return 0;
    if (mount__caller_capable_over(req, chowns ? CAP_CHOWN : CAP_FOWNER, attr->uid)) return 0;
    if (!touches) return -EPERM;
    return mount__caller_may(req, attr, W_OK, rights__acl_doubt(attr), RIGHTS_POSSIBLE) ? 0 : -EACCES;
}

static void send_change(struct request *r, const struct kv_reply *reply)
{
    struct deferred_change change;
    memcpy(&change, r->data.p, sizeof change);
    change.op.name.p = r->data.p + sizeof change;
    change.op.data.p = change.op.name.p + change.op.name.n;
    r->call.op = change.op;
    r->finish = change.finish;
    if (reply->status < 0) return r->finish(r, reply);
    int err = judge(r->req, &change.op, &reply->attr);
    if (err) return mount__reply_err(r, err);
    mount__send(r);
}

/* Otherwise the kernel has permitted the call for a capability, or is clearing set-id bits after a write. */
static bool may_pass_for_owner(const struct request *r, uid_t caller)
{
    const struct node *n = mount__node_find(r->m, r->call.op.ino);
    return !n || !n->attr.ino || n->attr.uid == caller;
}

void mount__send_as_owner(struct request *r)
{
    const struct deferred_change change = {r->call.op, r->finish};
    uid_t caller = fuse_req_ctx(r->req)->uid;
    if (caller == 0 || !r->m->root.ino || !may_pass_for_owner(r, caller)) return mount__send(r);
    buf_append(&r->data, &change, sizeof change);
    put_bytes(&r->data, change.op.name);
    put_bytes(&r->data, change.op.data);
    r->call.op = (struct kv_op){.code = KV_GETATTR, .ino = change.op.ino};
    r->finish = send_change;
    mount__send(r);
}
