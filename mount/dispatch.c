/* dispatch.c - starts requests, sends their operations, and routes the results to their handlers. */
#include <stdlib.h>

#include "mount/caller/caller.h"
#include "kv/proto/file_effect.h"
#include "kv/proto/volume_snapshots.h"
#include "mount/caller/interrupt.h"
#include "mount/caller/signals.h"
#include "mount/exclusive.h"
#include "mount/journals.h"
#include "mount/kernel/caching.h"
#include "mount/kernel/checks.h"
#include "mount/kernel/mappings.h"
#include "mount/locks.h"
#include "mount/lost_writers.h"
#include "mount/pid_file.h"
#include "mount/quickstat.h"

/* Takes the reply to a request's operation. The steps have this order:
 *
 *   1. The kernel's node ids are restored, because the request may be sent again, and its handler expects them.
 *   2. Fencing and the replay of inotify events may fail the request, or park it to send it again. This precedes all
 *      bookkeeping, so that nothing is learned from a reply that the program does not get.
 *   3. Features note what the cluster has said. Only then is ENOENT replaced for a removed file that is still in use.
 *   4. A change that has taken effect is recorded before the program hears of it, so that the ledger has it if this
 *      process crashes. From here on, a signal must not turn the request into EINTR.
 *   5. The guard of pid files may send the request again. Otherwise its handler finishes it. Either may free it. */
static void on_done(struct kv_call *call, const struct kv_reply *reply)
{
    struct request *r = call->arg;
    struct kv_reply aliased, removed;
    reply = mount__alias_restore(r, reply, &aliased);
    if (mount__fence_reply(r, reply) || mount__inotify_postpone(r, reply)) return;
    mount__inotify_note_reply(r, reply);
    if (reply->index || !cache_is_walk(&call->op)) mount__last_known_note(r->m, &call->op, reply);
    if (reply->status == -ENOENT && !mount__export_from_nfs(r) && mount__removed_answer(r->m, &call->op, &removed))
        reply = &removed;
    if (reply->status == -EROFS && kv_is_change(call->op.code)) mount__exclusive_note_refusal(r->m, &call->op);
    if (reply->status == -EBUSY && call->op.code == KV_RENAME) mount__exclusive_note_rename(r->m);
    if (reply->status >= 0 && kv_is_change(call->op.code)) {
        r->must_complete = true;
        mount__note_change(r, reply);
        mount__writers_note(r, reply);
        if (kv_file_effect_of(&call->op).contents) mount__handle_note_write(r->m, r->fi.fh);
        mount__mappings_changed(r->m, &reply->attr);
    }
    if (!mount__pid_file_reply(r, reply, mount__send)) r->finish(r, reply);
}

struct request *mount__begin(fuse_req_t req, enum kv_code code, uint64_t ino,
                             void (*finish)(struct request *r, const struct kv_reply *reply))
{
    struct mount *m = fuse_req_userdata(req);
    if (m->debug) trace_debug(m->trace, "fuse: %s of %llu", kv_code_name(code), (unsigned long long)ino);
    if (fuse_req_interrupted(req) && mount__signal_pending(fuse_req_ctx(req)->pid) == SIGNAL_FATAL) {
        mount__answer_err(req, -EINTR);
        return NULL;
    }
    struct request *r = mount__request_new(req, code, ino);
    r->finish = finish;
    mount__interrupt_watch(r);
    mount__moved_note_use(r);
    return r;
}

void mount__replay(struct mount *m, struct slice request)
{
    struct fuse_buf input = m->in;
    m->in = (struct fuse_buf){.mem = xmalloc(request.n), .size = request.n};
    memcpy(m->in.mem, request.p, request.n);
    fuse_session_process_buf(m->se, &m->in);
    free(m->in.mem);
    m->in = input;
}

/* A standby's root and its link `latest` can have the tag of a list too. */
static bool is_below_root(const struct mount *m, const struct kv_op *op)
{
    const uint64_t dir = fs_untagged(op->ino);
    if (op->code != KV_LOOKUP && op->code != KV_GETATTR && op->code != KV_READDIR) return false;
    return dir != fs_untagged(m->root.ino) && dir != FS_ROOT_INO && (dir & ~(uint64_t)UINT32_MAX) != FS_INO_END / 2;
}

/* Sends a request's operation. The steps have this order:
 *
 *   1. Three features may take the request over: the wait for the mount's root, fencing, and the guard of pid files.
 *      Each fails it, or calls this function again later. They come first, because nothing has to be undone yet.
 *   2. A change is announced to inotify's hints and to the names that the kernel may cache. That must precede the call,
 *      which can complete at once.
 *   3. The call is filled in. The earlier steps use the kernel's node ids, which now become inode numbers.
 *   4. What the mount itself refuses goes through on_done(), so that it ends like any other call.
 *   5. The operation goes to the cache. A change for an NFS client or after a remount with -o sync, and the deletion of
 *      a journal, are written through, because their callers take the reply as proof of durability. */
void mount__send(struct request *r)
{
    struct mount *m = r->m;
    if (mount__root_hold(r) || mount__fence_send(r) || mount__pid_file_send(r, mount__send)) return;
    if (kv_is_change(r->call.op.code) && r->call.op.code != KV_RELEASE) mount__hints_before_change(r);
    if (kv_is_change(r->call.op.code)) mount__names_begin_change(r);
    r->phase = REQUEST_CALL;
    mount__caller_describe(r);
    r->call.done = on_done;
    r->call.arg = r;
    r->call.deadline = mount__deadline(m);
    mount__alias_remove(r);
    if (fs_tag_of(r->call.op.ino) == FS_TAG_LIST && is_below_root(m, &r->call.op)) r->call.op.ino |= KV_LIST_OWN;
    int refusal = mount__export_is_refused(r) ? -EACCES : kv_changes_snapshot(&r->call.op);
    if (!refusal && mount__writers_refuse(r)) refusal = -EIO;
    if (refusal) return on_done(&r->call, &(struct kv_reply){.status = refusal});
    const bool is_synchronous = mount__export_from_nfs(r) || m->ledger.head->follows_volumes == MOUNT_REMOUNTED_SYNC;
    if (is_synchronous && kv_is_change(r->call.op.code)) return kept_write_through(m->kept, &r->call);
    if (mount__journal_ends(r)) return kept_write_through(m->kept, &r->call);
    mount__call(m, &r->call);
}

void mount__cancel(struct request *r)
{
    const struct kv_reply gone = {.status = -EINTR};
    switch (r->phase) {
    case REQUEST_CALL:
        mount__call_cancel(r->m, &r->call);
        break;
    case REQUEST_PARKED:
        list_remove(&r->parked);
        if (r->ordering.awaits_check) return mount__check_cancel(r);
        r->finish(r, &gone);
        break;
    case REQUEST_NOTICE:
        r->notice->request = NULL; /* The notice continues. */
        mount__reply_err(r, -EINTR);
        break;
    }
}

void mount__withdraw(struct request *r)
{
    if (r->must_complete) return;
    if (r->phase != REQUEST_CALL) return mount__cancel(r);
    kept_withdraw(r->m->kept, &r->call);
}
