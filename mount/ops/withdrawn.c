/* withdrawn.c - see withdrawn.h. During the check, the query's arguments follow the first r->off bytes of r->data. */
#include "mount/ops/withdrawn.h"

#include <linux/capability.h>

#include "base/format.h"
#include "fs/snapshots/narrowed.h"
#include "mount/caller/caller.h"
#include "mount/state.h"

static void list_entries(const struct mount *m, uint64_t id, struct buf *out)
{
    char name[FS_NAME_MAX + 1];
    while (out->n < FS_KEY_MAX - (sizeof id + sizeof(uint16_t) + FS_NAME_MAX)) {
        id = mount__dentry_locate(&m->nodes.dentries, id, name);
        if (!fs_tag_of(id) || fs_tag_of(id) == FS_TAG_LIST) return;
        put_u64(out, fs_untagged(mount__inode_of(id)));
        put_slice16(out, slice_str(name));
    }
}

static void ask(struct request *r)
{
    const struct slice own = slice_after(buf_slice(&r->data), r->off);
    r->call.op.name = slice_of(own.p, r->call.op.name.n);
    r->call.op.data = slice_after(own, r->call.op.name.n);
    mount__send(r);
}

/* After ESTALE, the kernel looks the name up again. A caller whose capabilities cover the obstacle counts as its owner,
 * and the next one may be another user's. */
static void finish_check(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_stale(r, reply->status);
    if (reply->off) {
        const uint32_t owner = (uint32_t)reply->off;
        const bool is_capable = mount__caller_capable_over(r->req, CAP_DAC_READ_SEARCH, owner) ||
                                mount__caller_capable_over(r->req, CAP_DAC_OVERRIDE, owner);
        if (!is_capable || load_u64(r->data.p + r->data.n - sizeof(uint64_t)) == reply->off)
            return mount__reply_err(r, -EACCES);
        put_u64(&r->data, reply->off);
        return ask(r);
    }
    r->call.op = (struct kv_op){.code = (enum kv_code)r->call.op.len, .ino = r->call.op.ino};
    r->data.n = r->off;
    r->off = 0;
    r->loader.resume(r);
}

void mount__unless_withdrawn(struct request *r, unsigned rights, void (*resume)(struct request *r))
{
    const struct kv_op own = r->call.op;
    if (!mount__may_be_withdrawn(r->req, own.ino)) return resume(r);
    /* This query does not send LEN. */
    r->call.op = (struct kv_op){
        .code = KV_WITHDRAWN, .ino = own.ino, .ino2 = fs_untagged(r->m->root.ino), .mode = rights, .len = own.code};
    r->loader.resume = resume;
    r->finish = finish_check;
    r->off = r->data.n;
    list_entries(r->m, own.ino, &r->data);
    r->call.op.name.n = r->data.n - r->off;
    mount__caller_list_accounts(r->req, &r->data);
    ask(r);
}

void mount__ask_narrowed(struct request *r)
{
    const uint64_t ino = r->call.op.ino;
    if (!fs_tag_of(ino) || fs_tag_of(ino) == FS_TAG_LIST) return mount__reply_err(r, -ENODATA);
    put_bytes(&r->data, slice_str(FS_NARROWED_XATTR));
    list_entries(r->m, ino, &r->data);
    r->call.op.name = buf_slice(&r->data);
    mount__send(r);
}
