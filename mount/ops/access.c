/* access.c - see access.h. */
#include "mount/ops/access.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <sys/stat.h>

#include "mount/caller/caller.h"
#include "mount/kernel/checks.h"

static bool mode_grants(fuse_req_t req, const struct permissions *p, unsigned rights)
{
    const struct fuse_ctx *ctx = fuse_req_ctx(req);
    if (ctx->uid == p->uid) return (p->mode >> PERMISSIONS_OWNER_SHIFT & rights) == rights;
    bool group = (p->mode >> PERMISSIONS_GROUP_SHIFT & rights) == rights;
    bool others = (p->mode & rights) == rights;
    if (group == others || !(p->withdrawn & rights)) return group || others;
    return mount__caller_in_group(req, p->gid) ? group : others && ctx->pid;
}

static bool capability_grants(fuse_req_t req, const struct permissions *p, unsigned rights)
{
    bool reads = S_ISDIR(p->mode) ? !(rights & W_OK) : rights == R_OK;
    if (reads && mount__caller_capable_over(req, CAP_DAC_READ_SEARCH, p->uid)) return true;
    return mount__caller_capable_over(req, CAP_DAC_OVERRIDE, p->uid);
}

bool mount__refuse_access(fuse_req_t req, uint64_t id, unsigned rights)
{
    struct mount *m = fuse_req_userdata(req);
    const struct permissions *p = mount__node_unconfirmed(m, id);
    if (!p || mount__check_of_thread(m, fuse_req_ctx(req)->pid)) return false;
    if (mode_grants(req, p, rights) || capability_grants(req, p, rights)) return false;
    mount__answer_err(req, -EACCES);
    return true;
}

bool mount__refuse_open(fuse_req_t req, uint64_t id, int flags)
{
    unsigned rights = (flags & O_ACCMODE) == O_WRONLY ? 0 : R_OK;
    if ((flags & O_ACCMODE) != O_RDONLY || flags & O_TRUNC) rights |= W_OK;
    return mount__refuse_access(req, id, flags & OPEN_FOR_EXEC ? X_OK : rights);
}
