/* request.c - a FUSE request from its arrival to its reply. */
#include "mount/caller/caller.h"
#include "mount/caller/interrupt.h"
#include "mount/kernel/caching.h"
#include "mount/locks.h"

#include <stdlib.h>

#include "mount/caller/signals.h"

#define FREE_MAX 256u

static void on_done(struct kv_call *call, const struct kv_reply *reply)
{
    struct request *r = call->arg;
    struct kv_reply aliased, removed;
    reply = mount__alias_restore(r, reply, &aliased);
    if (mount__fence_reply(r, reply) || mount__inotify_postpone(r, reply)) return;
    mount__inotify_note_reply(r, reply);
    if (reply->status == -ENOENT && !mount__export_from_nfs(r) && mount__removed_answer(r->m, &call->op, &removed))
        reply = &removed;
    if (reply->status >= 0 && kv_is_change(call->op.code)) {
        r->must_complete = true;
        mount__note_change(r, reply);
    }
    r->finish(r, reply);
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
    struct list *l = list_pop_front(&m->free);
    struct request *r = l ? container_of(l, struct request, link) : xmalloc(sizeof(*r));
    if (l) m->nfree--;
    *r = (struct request){.m = m, .req = req, .finish = finish, .call.op = {.code = code, .ino = ino}};
    list_push_back(&m->active, &r->link);
    list_init(&r->parked);
    list_init(&r->resolving);
    m->nactive++;
    mount__stats_begin(r);
    mount__interrupt_watch(r);
    mount__moved_note_use(r);
    return r;
}

void mount__end(struct request *r)
{
    struct mount *m = r->m;
    check(list_empty(&r->parked));
    mount__names_end_change(r);
    bool resolved = !list_empty(&r->resolving);
    list_remove(&r->resolving);
    buf_free(&r->dentry[0]);
    buf_free(&r->dentry[1]);
    buf_free(&r->data);
    list_remove(&r->link);
    clock_disarm(m->clock, &r->interrupt.timer);
    clock_disarm(m->clock, &r->delay.timer);
    m->nactive--;
    mount__stats_end(r);
    if (m->nfree >= FREE_MAX) {
        free(r);
    } else {
        list_push_front(&m->free, &r->link);
        m->nfree++;
    }
    if (resolved) mount__owed_go_on(m);
}

uint64_t mount__deadline(const struct mount *m)
{
    return m->soft_timeout_ms ? clock_now(m->clock) + m->soft_timeout_ms * NS_PER_MS : 0;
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

void mount__call(struct mount *m, struct kv_call *call)
{
    cache_charge(m->cache, m->nodes.count * NODE_BYTES + m->offsets.claim_bytes);
    cache_call(m->cache, call);
}

void mount__call_cancel(struct mount *m, struct kv_call *call)
{
    cache_cancel(m->cache, call);
}

void mount__send(struct request *r)
{
    struct mount *m = r->m;
    if (mount__root_hold(r) || mount__fence_send(r)) return;
    if (kv_is_change(r->call.op.code) && r->call.op.code != KV_RELEASE) mount__hints_before_change(r);
    if (kv_is_change(r->call.op.code)) mount__names_begin_change(r);
    r->phase = REQUEST_CALL;
    mount__caller_describe(r);
    r->call.done = on_done;
    r->call.arg = r;
    r->call.deadline = mount__deadline(m);
    mount__alias_remove(r);
    int refusal = kv_changes_snapshot(&r->call.op);
    if (refusal) return on_done(&r->call, &(struct kv_reply){.status = refusal});
    if (mount__export_from_nfs(r) && kv_is_change(r->call.op.code)) return cache_write_through(m->cache, &r->call);
    mount__call(m, &r->call);
}

void mount__park(struct request *r, struct list *where)
{
    r->phase = REQUEST_PARKED;
    list_push_back(where, &r->parked);
}

void mount__cancel(struct request *r)
{
    const struct kv_reply gone = {.status = -EINTR};
    switch (r->phase) {
    case REQUEST_CALL: mount__call_cancel(r->m, &r->call); break;
    case REQUEST_PARKED:
        list_remove(&r->parked);
        r->finish(r, &gone);
        break;
    case REQUEST_NOTICE: mount__notify_abandon(r); break;
    }
}

void mount__withdraw(struct request *r)
{
    if (r->must_complete) return;
    if (r->phase != REQUEST_CALL) return mount__cancel(r);
    cache_withdraw(r->m->cache, &r->call);
}

void mount__requests_init(struct mount *m)
{
    list_init(&m->active);
    list_init(&m->free);
    list_init(&m->resolving);
    list_init(&m->dirs);
    list_init(&m->page_waiters);
    list_init(&m->handles);
}

void mount__requests_free(struct mount *m)
{
    check(m->nactive == 0);
    for (struct list *l; (l = list_pop_front(&m->free));) free(container_of(l, struct request, link));
}
