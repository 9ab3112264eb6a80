/* request.c - takes the mount's calls, and forwards those that the cache cannot answer.
 *
 * A forwarded call first waits until the local changes that precede it are committed. A forwarded change pins its
 * inodes until the reply brings their new rows: other clients can see the change before that, so the cache must not
 * answer for those inodes in the meantime. A change that meets another mount's lease fails without effect, waits for
 * the recall with LEASE_WAIT, and is sent again. */
#include "cache/state.h"

#include <stdlib.h>

#define ASKS_MAX 4u /* attempts of one call that may request a lease or data */

struct request {
    struct list link; /* in one of the lists of struct requests */
    struct cache *cache;
    struct kv_call *user;
    struct kv_op op;  /* code 0: a sync */
    struct buf bytes; /* what `op` points to */
    struct kv_call call;
    bool in_flight;
    bool withdrawing;
    bool abandoned; /* The caller has gone, and `user` is a stand-in. */
    bool blind;
    int failure; /* to be reported at the next wake */
    unsigned attempts;
    uint64_t chunk;  /* must be committed first */
    unsigned vetted; /* how many names of a RENAME are known not to refer to damaged files */
    bool overtakes;  /* It is a LOOKUP that does not wait for changes of the child. */
    struct pace_mark sent;
    struct footprint pinned;
    struct timer deadline;
};

static struct request *request_of(struct list *link) { return container_of(link, struct request, link); }

static void move_to(struct request *r, struct list *list)
{
    list_remove(&r->link);
    list_push_back(list, &r->link);
}

/* ---- pins ---- */

static bool removes_names(const struct kv_op *op)
{
    return op->code == KV_UNLINK || op->code == KV_RMDIR || op->code == KV_RENAME;
}

static void make_blind(struct request *r)
{
    /* A CREATE may find an existing file, whose attributes must include all local changes. */
    bool reads_child = r->op.code == KV_CREATE && r->cache->config.writeback;
    if (r->blind || !(reads_child || removes_names(&r->op))) return;
    r->blind = true;
    r->cache->requests.blind++;
    r->chunk = r->cache->stream.last_change;
    if (!reads_child) cache__invalidate_all(r->cache);
}

static void blind_users_of(struct list *requests, uint64_t dir)
{
    list_for_each(link, requests)
    {
        struct request *r = request_of(link);
        if (r->pinned.n && (r->op.ino == dir || r->op.ino2 == dir)) make_blind(r);
    }
}

void cache__names_uncertain(struct cache *c, const struct entry *dir)
{
    if (dir->pins == 0) return;
    blind_users_of(&c->requests.draining, dir->ino);
    blind_users_of(&c->requests.sent, dir->ino);
}

static void pin(struct request *r)
{
    struct footprint f = cache__footprint(r->cache, &r->op);
    for (unsigned i = 0; i < f.n; i++) {
        struct entry *e = f.entry[i];
        if (f.access[i] == KV_ACCESS_WRITE && (e->level < KV_LEASE_SHARED || e->pins)) make_blind(r);
        if (f.access[i] >= KV_ACCESS_WRITE) cache__invalidate(r->cache, e);
        if (r->op.code != KV_WRITE) cache__names_uncertain(r->cache, e);
    }
    for (unsigned i = 0; i < f.n; i++) f.entry[i]->pins++;
    r->pinned = f;
}

static void unpin(struct request *r)
{
    while (r->pinned.n) r->pinned.entry[--r->pinned.n]->pins--;
    r->cache->requests.blind -= r->blind;
    r->blind = false;
}

/* ---- lifetime ---- */

/* Frees the request and returns the call that it served. */
static struct kv_call *request_free(struct request *r)
{
    struct kv_call *user = r->user;
    unpin(r);
    list_remove(&r->link);
    clock_disarm(r->cache->clock, &r->deadline);
    buf_free(&r->bytes);
    free(r);
    user->priv = NULL;
    return user;
}

static void finish(struct request *r, const struct kv_reply *reply)
{
    struct kv_call *user = request_free(r);
    user->done(user, reply);
}

static void finish_with(struct request *r, int status) { finish(r, &(struct kv_reply){.status = status}); }

/* The client enforces the deadline of a call in flight. */
static void on_deadline(struct timer *timer)
{
    struct request *r = timer->arg;
    if (!r->in_flight) finish_with(r, -ETIMEDOUT);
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

static void wait_in(struct request *r, struct list *list)
{
    move_to(r, list);
    if (r->user->deadline) clock_arm(r->cache->clock, &r->deadline, r->user->deadline);
}

/* ---- forwarding ---- */

static void forward(struct request *r);
static void proceed(struct request *r);

static void send_op(struct request *r, const struct kv_op *op, void (*done)(struct kv_call *, const struct kv_reply *))
{
    r->in_flight = true;
    r->sent = cache__pace_mark(&r->cache->stream.pace, r->cache->now);
    r->call = (struct kv_call){.op = *op, .deadline = r->user->deadline, .done = done, .arg = r};
    move_to(r, &r->cache->requests.sent);
    kv_call(r->cache->client, &r->call);
}

static void on_recalled(struct kv_call *call, const struct kv_reply *reply)
{
    struct request *r = call->arg;
    cache__enter(r->cache);
    r->in_flight = false;
    if (reply->status < 0) {
        finish_with(r, reply->status);
    } else {
        forward(r);
    }
}

static void await_recall(struct request *r)
{
    struct kv_op outline = r->op;
    struct buf bytes = {0};
    r->cache->stats.conflicts++;
    unpin(r);
    outline.data = (struct slice){0};
    kv_op_encode(&outline, &bytes, NULL);
    send_op(r, &(struct kv_op){.code = KV_LEASE_WAIT, .data = buf_slice(&bytes)}, on_recalled);
    buf_free(&bytes);
}

static void take_outcome(struct request *r, const struct kv_reply *reply)
{
    struct cache *c = r->cache;
    bool unknown = reply->status == -EINTR || reply->status == -ETIMEDOUT || reply->status == QE_SESSION;
    if (unknown && !r->withdrawing) cache__epoch_close(c);
    if (reply->status < 0) return;
    c->stats.synchronous_changes++;
    cache__pace_committed(&c->stream.pace, r->sent, r->op.data.n, c->now);
    cache__apply_update(c, reply->update, r->sent.time);
    cache__data_changed(c, &r->op, reply);
    cache__note_rewrite(c, &r->op);
}

/* Completes the reply to a LOOKUP that has overtaken the stream. The name is current if the directory is clean, and
 * the replica has the child's newer attributes, which a lease has protected since before the reply. Returns false if
 * the LOOKUP must be repeated after the stream. */
static bool complete_lookup(struct request *r, struct kv_reply *reply)
{
    struct cache *c = r->cache;
    const struct entry *child = cache__find(c, reply->attr.ino);
    const struct entry *dir = cache__find(c, r->op.ino);
    if (reply->status < 0 || !child || !cache__dirty(c, child)) return true;
    if ((dir && (cache__dirty(c, dir) || dir->pins)) || child->pins || c->requests.blind) return false;
    return child->level >= KV_LEASE_ATTR && cache__valid_at(c, c->now) &&
           fs_getattr(c->fs, child->ino, &reply->attr) == 0;
}

static void on_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct request *r = call->arg;
    struct cache *c = cache__enter(r->cache);
    r->in_flight = false;
    if (reply->status == QE_LEASED && !r->abandoned) {
        await_recall(r);
        return;
    }
    struct kv_reply completed;
    if (r->overtakes) {
        completed = *reply;
        reply = &completed;
        r->overtakes = false;
        if (!complete_lookup(r, &completed)) {
            r->chunk = c->stream.last_change;
            proceed(r);
            return;
        }
    }
    if (r->pinned.n) take_outcome(r, reply);
    if (reply->status >= 0 && (r->op.code == KV_LOOKUP || kv_created(&r->op, reply)))
        cache__seen_at(c, cache__entry(c, reply->attr.ino), r->op.ino, r->op.name);
    r->user->session = call->session;
    r->user->seq = call->seq;
    cache__epoch_step(c);
    finish(r, reply);
}

/* After a RELEASE the store may free these unlinked files without a recall. */
static void release_orphans(struct cache *c, struct slice inos)
{
    for (struct reader in = reader_of(inos); reader_left(&in) >= sizeof(uint64_t);) {
        struct entry *e = cache__find(c, get_u64(&in));
        if (e) cache__release(c, e, KV_LEASE_NONE);
    }
    cache__stream_flush(c);
}

/* ---- damaged files ---- */

static void on_vetted(struct kv_call *call, const struct kv_reply *reply)
{
    struct request *r = call->arg;
    struct cache *c = cache__enter(r->cache);
    r->in_flight = false;
    r->vetted++;
    if (reply->status == -EINTR || reply->status == -ETIMEDOUT) r->failure = reply->status;
    if (reply->status >= 0 && cache__damaged(c, reply->attr.ino)) r->failure = -EIO;
    proceed(r);
}

/* Looks up the next file that a RENAME would move. Returns false if there is nothing to check. */
static bool vet_rename(struct request *r)
{
    unsigned names = r->op.flags & FS_RENAME_EXCHANGE ? 2 : 1;
    if (r->op.code != KV_RENAME || r->vetted == names || omap_count(r->cache->losses.damaged) == 0) return false;
    const struct kv_op lookup = {
        .code = KV_LOOKUP, .ino = r->vetted ? r->op.ino2 : r->op.ino, .name = r->vetted ? r->op.name2 : r->op.name};
    send_op(r, &lookup, on_vetted);
    return true;
}

/* ---- waiting for the stream ---- */

/* No lease can be returned while a slow write occupies the link, so readers must not need one back. */
static void give_up_exclusive(struct cache *c)
{
    cache__share_unchanged(c, 0);
    cache__withdraw_exclusive(c);
    cache__stream_flush(c);
}

static void send_request(struct request *r)
{
    struct cache *c = r->cache;
    check(r->chunk <= c->stream.committed);
    if (r->op.code == KV_RELEASE) release_orphans(c, r->op.data);
    if (r->op.code == KV_WRITE && c->config.writeback && cache__stream_too_slow(c, r->op.data.n)) give_up_exclusive(c);
    send_op(r, &r->op, on_reply);
}

static void proceed(struct request *r)
{
    struct cache *c = r->cache;
    if (r->chunk > c->stream.committed || (r->op.code == 0 && cache__rescue_busy(c))) {
        if (r->chunk > c->stream.sent) cache__stream_flush(c);
        wait_in(r, &c->requests.draining);
    } else if (r->op.code == 0) {
        bool lost = r->op.flags & CACHE_SYNC_PEEK ? c->losses.unreported : cache__take_loss(c, r->op.ino);
        finish_with(r, lost || r->failure ? -EIO : 0);
    } else if (r->failure) {
        finish_with(r, r->failure);
    } else if (r->op.code == KV_LINK && cache__damaged(c, r->op.ino)) {
        finish_with(r, -EIO);
    } else if (!vet_rename(r)) {
        send_request(r);
    }
}

/* Finds the last chunk whose changes the query could observe. A LOOKUP whose child is unknown does not wait for the
 * whole stream, or every path through a contended directory would cost a commit. */
static void order_query(struct request *r)
{
    struct cache *c = r->cache;
    struct footprint f = cache__footprint(c, &r->op);
    r->chunk = f.n ? 0 : c->stream.last_change;
    for (unsigned i = 0; i < f.n; i++) r->chunk = max_u64(r->chunk, f.entry[i]->chunk);
    r->overtakes = r->op.code == KV_LOOKUP;
}

static void forward(struct request *r)
{
    if (kv_is_change(r->op.code)) {
        pin(r);
        r->chunk = r->cache->stream.last_change;
        r->vetted = 0;
    } else {
        order_query(r);
    }
    proceed(r);
}

void cache__forward(struct cache *c, struct kv_call *call) { forward(request_new(c, call, &call->op)); }

/* ---- waiting ---- */

static void stall_or_forward(struct request *r, enum verdict verdict)
{
    if (verdict == VERDICT_STALL) {
        wait_in(r, &r->cache->requests.stalled);
    } else {
        forward(r);
    }
}

static void retry(struct request *r)
{
    struct cache *c = r->cache;
    struct kv_reply reply = {.status = r->failure};
    enum verdict verdict = r->failure ? VERDICT_DONE : cache__try_local(c, &r->op, ++r->attempts < ASKS_MAX, &reply);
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

static void on_wake(struct timer *timer)
{
    struct cache *c = timer->arg;
    step_all(c, &c->requests.draining, proceed);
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
        if (r->pinned.n || r->op.code == 0) r->failure = -EIO;
    }
    list_for_each(link, &c->requests.stalled)
    {
        struct request *r = request_of(link);
        if (kv_is_change(r->op.code)) r->failure = -EIO;
    }
}

/* ---- the interface ---- */

void cache_call(struct cache *c, struct kv_call *call)
{
    struct kv_reply reply;
    if (c->config.bytes == 0) {
        kv_call(c->client, call);
        return;
    }
    cache__trim(cache__enter(c));
    cache__epoch_step(c);
    enum verdict verdict = cache__try_local(c, &call->op, true, &reply);
    if (call->op.code <= KV_LISTXATTR) ++*(verdict == VERDICT_DONE ? &c->stats.hits : &c->stats.misses);
    if (verdict != VERDICT_DONE) {
        stall_or_forward(request_new(c, call, &call->op), verdict);
        return;
    }
    call->priv = NULL;
    call->session = call->seq = 0;
    cache__deliver(c, call, &reply);
}

void cache_sync(struct cache *c, struct kv_call *call)
{
    const struct kv_op op = {.ino = call->op.ino, .flags = call->op.flags};
    struct request *r = request_new(cache__enter(c), call, &op);
    r->chunk = c->stream.last_change;
    proceed(r);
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
    if (c->config.bytes == 0) {
        kv_cancel(c->client, call);
    } else if (r && r->in_flight && r->pinned.n && !c->freeing) {
        if (!cache_withdraw(c, call)) abandon(r);
    } else if (r && r->in_flight) {
        kv_cancel(c->client, &r->call);
    } else if (r) {
        finish_with(r, -EINTR);
    }
}

bool cache_withdraw(struct cache *c, struct kv_call *call)
{
    struct request *r = call->priv;
    if (c->config.bytes == 0) return kv_withdraw(c->client, call);
    if (!r) return false;
    if (!r->in_flight) {
        finish_with(r, -EINTR);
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
    c->requests.wake = (struct timer){.fire = on_wake, .arg = c};
}

static void cancel(struct request *r) { cache_cancel(r->cache, r->user); }

void cache__requests_free(struct cache *c)
{
    step_all(c, &c->requests.stalled, cancel);
    step_all(c, &c->requests.draining, cancel);
    step_all(c, &c->requests.sent, cancel);
    clock_disarm(c->clock, &c->requests.wake);
}
