/* caller.c - the credentials of the process behind a request.
 *
 * FUSE passes only a user id and a group id. Capabilities and supplementary groups decide whether a file keeps its
 * set-id bits, so they are looked up if the file had such bits when this mount last saw it. If another mount has set
 * the bits since then, the store decides by the two ids.
 *
 * HANDLE_KILLPRIV_V2 is not used: with it, the kernel does not report that the bits must go on fallocate,
 * copy_file_range or a write through overlayfs. */
#include "mount/caller/caller.h"

#include <linux/capability.h>
#include <linux/limits.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "fs/accounts/account.h"
#include "kv/proto/file_effect.h"
#include "mount/caller/proc.h"

enum { ID_MAP_MAX = 4096, DECIMAL = 10 };

bool mount__caller_in_group(fuse_req_t req, uint32_t gid)
{
    if (fuse_req_ctx(req)->gid == gid) return true;
    int capacity = fuse_req_getgroups(req, 0, NULL);
    if (capacity <= 0) return false;
    gid_t *groups = xcalloc((size_t)capacity, sizeof *groups);
    int count = fuse_req_getgroups(req, capacity, groups);
    bool found = false;
    for (int i = 0; i < count && i < capacity; i++) found |= groups[i] == gid;
    free(groups);
    return found;
}

void mount__caller_list_accounts(fuse_req_t req, struct buf *accounts)
{
    const struct fuse_ctx *caller = fuse_req_ctx(req);
    gid_t *groups = xcalloc(NGROUPS_MAX, sizeof *groups);
    int count = fuse_req_getgroups(req, NGROUPS_MAX, groups);
    put_u64(accounts, fs_user(caller->uid));
    put_u64(accounts, fs_group(caller->gid));
    for (int i = 0; i < count && i < NGROUPS_MAX; i++)
        if (groups[i] != caller->gid) put_u64(accounts, fs_group(groups[i]));
    free(groups);
}

static bool shares_user_namespace(pid_t tid)
{
    char path[PROC_PATH_BYTES];
    struct stat ours;
    struct stat theirs;
    if (stat("/proc/self/ns/user", &ours) != 0) return true; /* the kernel has no user namespaces */
    return stat(proc_path(path, tid, "ns/user"), &theirs) == 0 && ours.st_ino == theirs.st_ino;
}

static bool maps_user(pid_t tid, uint32_t uid)
{
    char map[ID_MAP_MAX] = "";
    if (proc_read(tid, "uid_map", map, sizeof map - 1) <= 0) return false;
    for (char *at = map;;) {
        (void)strtoull(at, &at, DECIMAL); /* the first id inside the namespace */
        uint64_t first = strtoull(at, &at, DECIMAL);
        uint64_t count = strtoull(at, &at, DECIMAL);
        if (count == 0) return false;
        if (uid >= first && uid - first < count) return true;
    }
}

static bool capable_in_own_namespace(fuse_req_t req, unsigned capability)
{
    const struct fuse_ctx *ctx = fuse_req_ctx(req);
    struct proc_status status;
    /* /proc may not show the credentials of the request; overlayfs, for example, substitutes its own. */
    if (!proc_status(ctx->pid, &status) || status.fs_uid != ctx->uid) return ctx->uid == 0;
    return status.capabilities >> capability & 1;
}

bool mount__caller_capable(fuse_req_t req, unsigned capability)
{
    const struct fuse_ctx *ctx = fuse_req_ctx(req);
    return capable_in_own_namespace(req, capability) && (ctx->uid == 0 || shares_user_namespace(ctx->pid));
}

bool mount__caller_capable_over(fuse_req_t req, unsigned capability, uint32_t owner)
{
    if (!capable_in_own_namespace(req, capability)) return false;
    return mount__caller_capable(req, capability) || maps_user(fuse_req_ctx(req)->pid, owner);
}

bool mount__caller_may(fuse_req_t req, const struct fs_attr *inode, unsigned wanted, unsigned doubts,
                       enum rights_verdict needed)
{
    struct rights_caller caller = {.uid = fuse_req_ctx(req)->uid};
    const struct rights_caller member = {.uid = caller.uid, .in_group = true};
    if (rights__judge(inode, caller, wanted, doubts) != rights__judge(inode, member, wanted, doubts))
        caller.in_group = mount__caller_in_group(req, inode->gid);
    if (rights__judge(inode, caller, wanted, doubts) >= needed) return true;
    if (doubts & RIGHTS_DOUBT_CAPABILITIES) return false;
    caller.dac_override = mount__caller_capable_over(req, CAP_DAC_OVERRIDE, inode->uid);
    if (!caller.dac_override && !(wanted & W_OK))
        caller.read_search = mount__caller_capable_over(req, CAP_DAC_READ_SEARCH, inode->uid);
    return rights__judge(inode, caller, wanted, doubts) >= needed;
}

static bool creates(enum kv_code code) { return code == KV_CREATE || code == KV_MKNOD || code == KV_TMPFILE; }

/* A whiteout belongs to its caller, and the quota for a further name depends on who adds it to a directory. */
static bool adds_name(const struct kv_op *op)
{
    return op->code == KV_LINK || (op->code == KV_RENAME && (op->flags & FS_RENAME_WHITEOUT || op->ino != op->ino2));
}

/* Returns the inode whose set-id bits the operation may clear, or 0. */
static uint64_t setid_target(const struct kv_op *op)
{
    const struct kv_file_effect effect = kv_file_effect_of(op);
    return effect.contents || op->code == KV_SETATTR || op->code == KV_SETXATTR ? effect.ino : 0;
}

void mount__caller_describe(struct request *r)
{
    struct kv_op *op = &r->call.op;
    uint64_t target = setid_target(op);
    const struct fuse_ctx *ctx = fuse_req_ctx(r->req);
    if (op->code == KV_UNLINK || op->code == KV_RMDIR || op->code == KV_RENAME)
        op->caller.uid = ctx->uid; /* Only the cache needs it (cache/modes.h). */
    if (!target && !creates(op->code) && !adds_name(op)) return;
    uint16_t mask = creates(op->code) ? ctx->umask & ACCESSPERMS : 0;
    op->caller = (struct fs_caller){
        .known = true, .keeps_setid = ctx->uid == 0, .umask = mask, .uid = ctx->uid, .gid = ctx->gid};
    const struct node *n = target ? mount__node_find(r->m, target) : NULL;
    if (!n || !(n->attr.mode & (S_ISUID | S_ISGID))) return;
    op->caller.keeps_setid = mount__caller_capable(r->req, CAP_FSETID);
    if (mount__caller_in_group(r->req, n->attr.gid)) op->caller.gid = n->attr.gid;
}
