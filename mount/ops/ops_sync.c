/* ops_sync.c - fsync, and the other ways to wait until changes are committed. */
#include <unistd.h>

#include "mount/cache/modes.h"
#include "mount/caller/thread.h"
#include "mount/journals.h"
#include "mount/lost_writers.h"
#include "mount/ops/ops.h"
#include "mount/state.h"

/* The cache does not know what a crash may have lost. */
static void on_committed(struct kv_call *call, const struct kv_reply *reply)
{
    static const struct kv_reply lost = {.status = -EIO};
    struct request *r = call->arg;
    struct mount_ledger *ledger = r->m->ledger.head;
    if (reply->off) return r->finish(r, reply); /* The file is outside the volumes that write back. */
    if (reply->status >= 0 && ledger->loss_unreported) reply = &lost;
    if (reply->status == -EIO) ledger->loss_unreported = false;
    r->finish(r, reply);
}

/* `sync DIRECTORY` must cover the volumes below it, because in a bind mount any directory can be the mount point.
 * After a crash, the mount no longer knows those volumes. */
static bool is_sync_of_tree(const struct request *r)
{
    char name[PROC_NAME_MAX] = "";
    const bool may_lack_changes = cache_writeback_volumes(r->m->cache) || r->m->ledger.head->loss_unreported;
    if (!may_lack_changes || mount__slot(&r->m->ledger, r->fi.fh)->kind != SLOT_DIRECTORY) return false;
    return !proc_is_own() || !thread__describe(fuse_req_ctx(r->req)->pid, name) || strcmp(name, "sync") == 0;
}

void mount__commit(struct request *r, uint64_t ino, void (*finish)(struct request *r, const struct kv_reply *reply))
{
    r->phase = REQUEST_CALL;
    r->must_complete = true;
    r->finish = finish;
    r->call = (struct kv_call){.op.ino = ino, .deadline = mount__deadline(r->m), .done = on_committed, .arg = r};
    if (r->m->ledger.head->loss_unreported || mount__slot(&r->m->ledger, r->fi.fh)->loss_unreported)
        r->call.op.flags = CACHE_SYNC_LOCATES;
    if (is_sync_of_tree(r)) r->call.op.flags |= CACHE_SYNC_VOLUMES;
    kept_sync(r->m->kept, &r->call);
}

/* Each handle reports a loss once, so one program's fsync cannot hide it from another. */
static void finish_fsync(struct request *r, const struct kv_reply *reply)
{
    struct slot *handle = mount__slot(&r->m->ledger, r->fi.fh);
    bool lost = handle->fenced || (handle->loss_unreported && !reply->off);
    handle->loss_unreported = false;
    mount__reply_err(r, mount__writers_synced(r, lost ? -EIO : reply->status));
}

void mount__op_fsync(fuse_req_t req, fuse_ino_t ino, int data_only, struct fuse_file_info *fi)
{
    struct request *r = mount__begin(req, KV_LEASE_STREAM, ino, finish_fsync);
    if (!r) return;
    r->fi.fh = fi->fh;
    if (mount__slot_of(req, fi)->kind == SLOT_FILE) mount__journal_synced(r->m, ino, fuse_req_ctx(req)->pid);
    mount__commit(r, mount__inode_of(ino), finish_fsync);
}

static void on_synced(struct kv_call *call, const struct kv_reply *reply)
{
    struct request *r = call->arg;
    r->finish(r, reply);
}

/* Unlike mount__commit(), it leaves a loss to be reported by an fsync. */
static void commit_all(struct request *r, void (*finish)(struct request *r, const struct kv_reply *reply))
{
    r->phase = REQUEST_CALL;
    r->must_complete = true;
    r->finish = finish;
    r->call =
        (struct kv_call){.op.flags = CACHE_SYNC_PEEK, .deadline = mount__deadline(r->m), .done = on_synced, .arg = r};
    kept_sync(r->m->kept, &r->call);
}

static void finish_syncfs(struct request *r, const struct kv_reply *reply)
{
    mount__reply_err(r, r->m->ledger.head->loss_unreported ? -EIO : reply->status);
}

/* A bare sync(1) ignores the result. The mount's own calls only make the kernel send its dirty pages
 * (kernel/flush.h). */
void mount__op_syncfs(fuse_req_t req, fuse_ino_t ino, int padding)
{
    const pid_t caller = fuse_req_ctx(req)->pid;
    if (caller && thread__runs_in(caller, getpid())) return mount__answer_err(req, 0);
    struct request *r = mount__begin(req, KV_LEASE_STREAM, ino, finish_syncfs);
    if (r) commit_all(r, finish_syncfs);
}

static void finish_remount(struct request *r, const struct kv_reply *reply) { mount__reply_xattr(r, slice_str("")); }

void mount__become_synchronous(struct request *r)
{
    struct mount_ledger *ledger = r->m->ledger.head;
    if (fuse_req_ctx(r->req)->uid != 0) return mount__reply_err(r, -EPERM);
    if (ledger->follows_volumes) ledger->follows_volumes = MOUNT_REMOUNTED_SYNC;
    commit_all(r, finish_remount);
}

void mount_flush(struct mount *m, struct kv_call *call)
{
    call->op = (struct kv_op){.flags = CACHE_SYNC_PEEK};
    kept_sync_all(m->kept, call, false);
}

static void retire(struct mount *m)
{
    mount__inotify_stop(m);
    mount__hints_stop(m);
    kept_watch_write_backs(m->kept, NULL, NULL);
    cache_retire(m->cache);
}

/* Deleted files have to be released, because that may end the shortage. */
bool mount_outlast_shortage(struct mount *m)
{
    if (!kept_bytes(m->kept, 0)) return false;
    retire(m);
    mount__owed_soon(m, 0);
    return true;
}

void mount_drain(struct mount *m, struct kv_call *call)
{
    unsigned long long bytes = cache_stats(m->cache).uncommitted_bytes;
    if (bytes) trace_info(m->trace, "write-back: waiting for the cluster to commit %llu bytes", bytes);
    retire(m);
    kept_sync_all(m->kept, call, true);
}

uint64_t mount_log_uncommitted(const struct mount *m, const char *prefix)
{
    uint64_t count = cache_log_uncommitted(m->cache, prefix);
    return count + kept_log(m->kept, prefix);
}
