/* access.c - see access.h. */
#include "mount/ops/access.h"

#include "mount/caller/caller.h"
#include "mount/kernel/checks.h"
#include "mount/quickstat.h"

/* The kernel has granted the rights. That stands unless they may have been withdrawn or are certainly denied. */
static bool grants(fuse_req_t req, const struct permissions *p, unsigned rights)
{
    const struct fuse_ctx *ctx = fuse_req_ctx(req);
    const struct fs_attr inode = {.mode = p->mode, .uid = p->uid, .gid = p->gid};
    if (!(p->withdrawn & rights))
        return mount__caller_may(req, &inode, rights, RIGHTS_DOUBT_ACL | RIGHTS_DOUBT_GROUP, RIGHTS_POSSIBLE);
    bool knows_group = ctx->pid || ctx->gid == p->gid;
    return mount__caller_may(req, &inode, rights, knows_group ? 0 : RIGHTS_DOUBT_GROUP, RIGHTS_GRANTED);
}

bool mount__refuse_access(fuse_req_t req, uint64_t id, unsigned rights)
{
    struct mount *m = fuse_req_userdata(req);
    if (mount__caller_is_unchecked(req, id)) return mount__recheck(req, id, rights);
    const struct permissions *p = mount__node_unconfirmed(m, id);
    if (!p || mount__check_of_thread(m, fuse_req_ctx(req)->pid)) return false;
    if (grants(req, p, rights)) return false;
    mount__answer_err(req, -EACCES);
    return true;
}

bool mount__refuse_open(fuse_req_t req, uint64_t id, int flags)
{
    return mount__refuse_access(req, id, flags & OPEN_FOR_EXEC ? X_OK : rights__to_open(flags));
}
