/* ops_sync.c - fsync, and the other ways to wait until changes are committed. */
#include "mount/ops/ops.h"
#include "mount/state.h"

/* The cache does not know what a crash may have lost. */
static void on_committed(struct kv_call *call, const struct kv_reply *reply)
{
    static const struct kv_reply lost = {.status = -EIO};
    struct request *r = call->arg;
    struct mount_ledger *ledger = r->m->ledger.head;
    if (reply->status >= 0 && ledger->loss_unreported) reply = &lost;
    if (reply->status == -EIO) ledger->loss_unreported = false;
    r->finish(r, reply);
}

void mount__commit(struct request *r, uint64_t ino, void (*finish)(struct request *r, const struct kv_reply *reply))
{
    r->phase = REQUEST_CALL;
    r->must_complete = true;
    r->finish = finish;
    r->call = (struct kv_call){.op.ino = ino, .deadline = mount__deadline(r->m), .done = on_committed, .arg = r};
    kept_sync(r->m->kept, &r->call);
}

/* Each handle reports a loss once, so one program's fsync cannot hide it from another. */
static void finish_fsync(struct request *r, const struct kv_reply *reply)
{
    struct slot *handle = mount__slot(&r->m->ledger, r->fi.fh);
    bool lost = handle->fenced || handle->loss_unreported;
    handle->loss_unreported = false;
    mount__reply_err(r, lost ? -EIO : reply->status);
}

void mount__op_fsync(fuse_req_t req, fuse_ino_t ino, int data_only, struct fuse_file_info *fi)
{
    struct request *r = mount__begin(req, KV_LEASE_STREAM, ino, finish_fsync);
    if (!r) return;
    r->fi.fh = fi->fh;
    mount__commit(r, mount__inode_of(ino), finish_fsync);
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
