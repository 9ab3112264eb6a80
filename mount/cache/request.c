/* request.c - takes the mount's calls, and keeps those that must wait for a lease, for data or for the stream. */
#include "mount/cache/request.h"

#include <stdlib.h>

#define ASKS_MAX 4u /* attempts of one call that may request a lease or data */

/* ---- lifetime ---- */

/* Frees the request and returns the call that it served. */
static struct kv_call *request_free(struct request *r)
{
    struct kv_call *user = r->user;
    cache__request_unlatch(r);
    cache__request_end_turn(r, false);
    if (r->traffic != TRAFFIC_OTHER) cache__gaps_end(r->cache->requests.gaps, r->traffic, r->cache->now);
    list_remove(&r->link);
    clock_disarm(r->cache->clock, &r->deadline);
    buf_free(&r->bytes);
    free(r);
    user->priv = NULL;
    return user;
}

void cache__request_finish(struct request *r, const struct kv_reply *reply)
{
    struct kv_call *user = request_free(r);
    user->done(user, reply);
}

void cache__request_end(struct request *r, int status)
{
    cache__request_finish(r, &(struct kv_reply){.status = status});
}

/* The client enforces the deadline of a call in flight. */
static void on_deadline(struct timer *timer)
{
    struct request *r = timer->arg;
    if (!r->in_flight) cache__request_end(r, -ETIMEDOUT);
}

static struct slice keep(struct buf *bytes, struct slice text)
{
    return text.n ? slice_of(memcpy(buf_extend(bytes, text.n), text.p, text.n), text.n) : text;
}

static struct request *request_new(struct cache *c, struct kv_call *user, const struct kv_op *op)
{
    struct request *r = xmalloc(sizeof *r);
    *r = (struct request){.cache = c, .user = user, .op = *op, .deadline = {.fire = on_deadline, .arg = r}};
    list_init(&r->link);
    buf_reserve(&r->bytes, op->name.n + op->name2.n + op->data.n);
    r->op.name = keep(&r->bytes, op->name);
    r->op.name2 = keep(&r->bytes, op->name2);
    r->op.data = keep(&r->bytes, op->data);
    user->priv = r;
    user->session = user->seq = 0;
    return r;
}

/* Makes the request for a call that a program waits for. */
static struct request *awaited_request_new(struct cache *c, struct kv_call *user, const struct kv_op *op)
{
    struct request *r = request_new(c, user, op);
    r->traffic = cache__stream_traffic(c, op);
    if (r->traffic != TRAFFIC_OTHER) cache__gaps_begin(c->requests.gaps, r->traffic, c->now);
    return r;
}

void cache__request_wait(struct request *r, struct list *list)
{
    request_move(r, list);
    if (r->user->deadline) clock_arm(r->cache->clock, &r->deadline, r->user->deadline);
}

void cache__forward(struct cache *c, struct kv_call *call)
{
    struct request *r = request_new(c, call, &call->op);
    r->internal = true;
    cache__request_forward(r);
}

void cache__forward_fetch(struct cache *c, struct kv_call *call)
{
    struct request *r = request_new(c, call, &call->op);
    r->internal = true;
    if (cache__dirty(c, cache__entry(c, r->op.ino))) r->chunk = cache__stream_last_overlap(c, &r->op);
    cache__request_proceed(r);
}

/* ---- waiting ---- */

static void stall_or_forward(struct request *r, enum verdict verdict)
{
    if (verdict == VERDICT_STALL) {
        cache__request_wait(r, &r->cache->requests.stalled);
    } else {
        cache__request_forward(r);
    }
}

/* Whether this is a large write that must leave the link to small calls for now. It covers the queue of synchronous
 * writes, and cache__stream_admit() that of the stream. */
static bool yields_link(struct cache *c, const struct kv_op *op)
{
    if (op->code != KV_WRITE || cache__stream_traffic(c, op) != TRAFFIC_LARGE) return false;
    const uint64_t until = cache__gaps_hold(c->requests.gaps, c->now);
    if (until) clock_arm(c->clock, &c->requests.gap_end, until);
    return until || cache__turns_bytes(c->requests.turns) >= cache__gaps_queue_max(c->requests.gaps, c->now);
}

static void retry(struct request *r)
{
    struct cache *c = r->cache;
    if (!r->failure && yields_link(c, &r->op)) return request_move(r, &c->requests.stalled);
    const bool may_be_outside = r->failure && r->op.code == KV_WRITE && c->volumes;
    if (r->writes_through || may_be_outside) return cache__request_forward(r);
    struct kv_reply reply = {.status = r->failure};
    enum verdict verdict = r->failure ? VERDICT_DONE : cache__try_local(c, &r->op, ++r->attempts < ASKS_MAX, &reply);
    if (verdict != VERDICT_STALL && r->op.code == KV_WRITE) c->requests.last_writer = r->op.caller.uid;
    if (verdict == VERDICT_DONE) {
        cache__deliver(c, request_free(r), &reply);
    } else {
        stall_or_forward(r, verdict);
    }
}

/* Each step moves the first request to the end of the list or out of it. Callbacks may add and cancel others. */
static void step_all(struct cache *c, struct list *list, void (*step)(struct request *r))
{
    size_t count = 0;
    list_for_each(link, list) count++;
    for (; count > 0 && !list_empty(list); count--) {
        cache__enter(c);
        step(request_of(list->next));
    }
}

/* Users take turns at the write-back stream too: the one that was served last goes to the end. A user who still waits
 * for long shortens the queues of the others, as a small change does. */
static void rotate_writers(struct cache *c)
{
    struct list served;
    list_init(&served);
    list_for_each_safe(link, next, &c->requests.stalled)
    {
        struct request *r = request_of(link);
        if (r->op.code != KV_WRITE) continue;
        if (r->op.caller.uid == c->requests.last_writer)
            request_move(r, &served);
        else if (r->attempts >= ASKS_MAX)
            cache__turns_note(c->requests.turns, r->op.caller.uid, 0, c->now);
    }
    while (!list_empty(&served)) request_move(request_of(served.next), &c->requests.stalled);
}

/* Writes that were queued for their turn before the link became shared must yield too. */
static void stall_queued_writes(struct cache *c)
{
    list_for_each_safe(link, next, &c->requests.sent)
    {
        struct request *r = request_of(link);
        if (r->in_flight || r->traffic != TRAFFIC_LARGE || !yields_link(c, &r->op)) continue;
        cache__request_end_turn(r, false);
        cache__request_unlatch(r);
        request_move(r, &c->requests.stalled);
    }
}

static void on_wake(struct timer *timer)
{
    struct cache *c = timer->arg;
    stall_queued_writes(cache__enter(c));
    cache__send_queued(c);
    step_all(c, &c->requests.draining, cache__request_proceed);
    rotate_writers(c);
    step_all(c, &c->requests.stalled, retry);
    cache__trim(cache__enter(c));
}

void cache__wake(struct cache *c) { clock_arm(c->clock, &c->requests.wake, 0); }

/* Changes that use no inode, such as unlocks, must still be sent. */
void cache__fail_dependents(struct cache *c)
{
    list_for_each(link, &c->requests.draining)
    {
        struct request *r = request_of(link);
        if (r->latched.n || r->op.code == 0) r->failure = -EIO;
        if (!r->border && !r->internal) r->border = cache__border_after_loss(c, &r->op);
    }
    list_for_each(link, &c->requests.stalled)
    {
        struct request *r = request_of(link);
        if (kv_is_change(r->op.code)) r->failure = -EIO;
    }
}

/* ---- the interface ---- */

static void submit(struct cache *c, struct kv_call *call, bool writes_through)
{
    struct kv_reply reply;
    cache__enter(c);
    if (call->op.caller.known) cache__turns_note(c->requests.turns, call->op.caller.uid, call->op.data.n, c->now);
    if (c->config.bytes == 0) {
        if (c->epoch.state == EPOCH_ACTIVE && kv_is_change(call->op.code)) {
            cache__trim(c);
            return cache__request_forward(request_new(c, call, &call->op));
        }
        cache__request_send_uncached(request_new(c, call, &call->op));
        return;
    }
    cache__trim(c);
    if (!kv_reads_snapshot(&call->op)) cache__epoch_step(c);
    enum verdict verdict = yields_link(c, &call->op) ? VERDICT_STALL : cache__try_local(c, &call->op, true, &reply);
    if (kv_kind_of(call->op.code) == KV_KIND_FILE_QUERY)
        ++*(verdict == VERDICT_DONE ? &c->stats.hits : &c->stats.misses);
    if (verdict != VERDICT_DONE) {
        struct request *r = awaited_request_new(c, call, &call->op);
        r->writes_through = writes_through;
        stall_or_forward(r, verdict);
        return;
    }
    call->priv = NULL;
    call->session = call->seq = 0;
    cache__deliver(c, call, &reply);
}

void cache_call(struct cache *c, struct kv_call *call) { submit(c, call, false); }

/* A call that yields the link can outlast the news that its volume writes back. */
void cache_write_through(struct cache *c, struct kv_call *call)
{
    check(kv_is_change(call->op.code));
    if (!c->config.writeback && !cache_writeback_volumes(c)) return submit(c, call, true);
    cache__trim(cache__enter(c));
    cache__epoch_step(c);
    cache__request_forward(request_new(c, call, &call->op));
}

void cache_sync(struct cache *c, struct kv_call *call)
{
    const struct kv_op op = {.ino = call->op.ino, .flags = call->op.flags};
    struct request *r = awaited_request_new(cache__enter(c), call, &op);
    r->border = cache__border_inode(c, &op);
    if (!r->border || !cache__is_beside_stream(c, r->border)) {
        cache__stream_syncing(c, op.ino);
        r->chunk = c->stream.last_change;
    }
    cache__request_proceed(r);
}

static void free_stand_in(struct kv_call *call, const struct kv_reply *reply) { free(call); }

/* Releases the caller of a change that has been sent. The request stays until its reply has updated the replica,
 * because the cache would have to forget everything if it missed that update. */
static void abandon(struct request *r)
{
    struct kv_call *user = r->user;
    r->abandoned = true;
    r->user = xmalloc(sizeof *r->user);
    *r->user = (struct kv_call){.done = free_stand_in, .priv = r};
    user->priv = NULL;
    user->session = r->call.session;
    user->seq = r->call.seq;
    user->done(user, &(struct kv_reply){.status = -EINTR});
}

void cache_cancel(struct cache *c, struct kv_call *call)
{
    struct request *r = call->priv;
    if (r && r->in_flight && r->latched.n && !c->freeing) {
        if (!cache_withdraw(c, call)) abandon(r);
    } else if (r && r->in_flight) {
        kv_cancel(c->client, &r->call);
    } else if (r) {
        cache__request_end(r, -EINTR);
    }
}

bool cache_withdraw(struct cache *c, struct kv_call *call)
{
    struct request *r = call->priv;
    if (!r) return false;
    if (!r->in_flight) {
        cache__request_end(r, -EINTR);
        return true;
    }
    r->withdrawing = true;
    if (kv_withdraw(c->client, &r->call)) return true;
    r->withdrawing = false;
    return false;
}

void cache__requests_init(struct cache *c)
{
    list_init(&c->requests.stalled);
    list_init(&c->requests.draining);
    list_init(&c->requests.sent);
    c->requests.turns = cache__turns_new();
    c->requests.gaps = cache__gaps_new();
    c->requests.wake = c->requests.gap_end = (struct timer){.fire = on_wake, .arg = c};
}

static void cancel(struct request *r) { cache_cancel(r->cache, r->user); }

void cache__requests_free(struct cache *c)
{
    step_all(c, &c->requests.stalled, cancel);
    step_all(c, &c->requests.draining, cancel);
    step_all(c, &c->requests.sent, cancel);
    clock_disarm(c->clock, &c->requests.wake);
    clock_disarm(c->clock, &c->requests.gap_end);
    cache__turns_free(c->requests.turns);
    free(c->requests.gaps);
}
