/* access.c - see access.h. */
#include "mount/ops/access.h"

#include "mount/caller/caller.h"
#include "mount/kernel/checks.h"
#include "mount/nested.h"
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

static bool is_denied(fuse_req_t req, uint64_t id, unsigned rights)
{
    struct mount *m = fuse_req_userdata(req);
    const struct permissions *p = mount__node_unconfirmed(m, id);
    return p && !mount__check_of_thread(m, fuse_req_ctx(req)->pid) && !grants(req, p, rights);
}

bool mount__refuse_access(fuse_req_t req, uint64_t id, unsigned rights)
{
    if (mount__caller_is_unchecked(req, id)) return mount__recheck(req, id, rights);
    if (!is_denied(req, id, rights)) return false;
    mount__answer_err(req, -EACCES);
    return true;
}

bool mount__refuse_lookup(fuse_req_t req, uint64_t parent, const char *name)
{
    struct buf dentry = {0};
    if (mount__caller_is_unchecked(req, parent)) return mount__recheck_lookup(req, parent, name);
    if (!is_denied(req, parent, X_OK)) return false;
    mount__dentry_key(&dentry, parent, name);
    mount__answer_err(req, mount__nested_error(fuse_req_userdata(req), buf_slice(&dentry), -EACCES));
    buf_free(&dentry);
    return true;
}

bool mount__refuse_open(fuse_req_t req, uint64_t id, int flags)
{
    return mount__refuse_access(req, id, flags & OPEN_FOR_EXEC ? X_OK : rights__to_open(flags));
}
