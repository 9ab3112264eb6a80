/* ops_quota.c - see ops_quota.h. */
#include "mount/ops/ops_quota.h"

#include "kv/proto/quota.h"
#include "mount/ops/ops.h"
#include "mount/state.h"

enum { GROUPS_MAX = KV_QUOTA_GET_MAX - 2 };

static void finish_quota(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_err(r, reply->status);
    struct buf value = {0};
    put_u64(&value, reply->off);
    put_bytes(&value, reply->data);
    mount__reply_xattr(r, buf_slice(&value));
    buf_free(&value);
}

void mount__quota_request(struct request *r)
{
    const struct fuse_ctx *caller = fuse_req_ctx(r->req);
    gid_t groups[GROUPS_MAX];
    struct buf accounts = {0};
    if (!r->m->root.ino) return mount__reply_err(r, -EAGAIN); /* A held request would outlive `accounts`. */
    int count = fuse_req_getgroups(r->req, GROUPS_MAX, groups);
    put_u64(&accounts, fs_user(caller->uid));
    put_u64(&accounts, fs_group(caller->gid));
    for (int i = 0; i < count && i < GROUPS_MAX; i++)
        if (groups[i] != caller->gid) put_u64(&accounts, fs_group(groups[i]));
    r->call.op.code = KV_QUOTA_GET;
    r->call.op.data = buf_slice(&accounts);
    r->finish = finish_quota;
    mount__send(r);
    buf_free(&accounts);
}
