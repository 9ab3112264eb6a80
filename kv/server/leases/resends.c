/* resends.c - see resends.h. */
#include "kv/server/leases/resends.h"

#include <stdlib.h>

#define POLL_NS    (500 * NS_PER_MS)
#define SILENCE_NS (5 * NS_PER_S)  /* No call waits for a mount that has ignored a request for this long. */
#define WAIT_NS    (60 * NS_PER_S) /* No call waits longer, even if pages are still arriving. */

struct kv__resends {
    struct omap *requests; /* from a big-endian session and inode to a struct request */
    struct buf reply;
};

struct request {
    uint64_t session, ino;
    uint64_t wanted;    /* when the latest call arrived */
    uint64_t delivered; /* when a poll last returned the request */
    uint64_t tried;     /* The mount has completed an attempt that began after this time. */
    uint64_t heard;     /* The mount's silence counts from this time. */
};

struct key {
    uint8_t bytes[2 * sizeof(uint64_t)];
};

static struct slice key_of(struct key *key, uint64_t session, uint64_t ino)
{
    store_be64(key->bytes, session);
    store_be64(key->bytes + sizeof session, ino);
    return slice_of(key->bytes, sizeof key->bytes);
}

static void save(struct kv__resends *r, const struct request *request)
{
    struct key key;
    omap_put(r->requests, key_of(&key, request->session, request->ino), slice_of(request, sizeof *request));
}

static struct request load(const struct kv__resends *r, uint64_t session, uint64_t ino)
{
    struct request request = {.session = session, .ino = ino};
    struct key key;
    struct slice stored;
    if (omap_get(r->requests, key_of(&key, session, ino), &stored)) memcpy(&request, stored.p, sizeof request);
    return request;
}

static bool next(const struct kv__resends *r, struct request *request)
{
    struct key key;
    struct omap_iter it;
    if (!omap_seek(&it, r->requests, key_of(&key, request->session, request->ino + 1))) return false;
    memcpy(request, omap_iter_value(&it).p, sizeof *request);
    return true;
}

static bool is_pending(const struct request *request) { return request->wanted > request->tried; }

/* Advances within one session. */
static bool next_pending(const struct kv__resends *r, struct request *request)
{
    for (const uint64_t session = request->session; next(r, request) && request->session == session;)
        if (is_pending(request)) return true;
    return false;
}

/* ---- the mount that keeps the pages ---- */

/* Returns whether the mount has requests left. */
static bool note_progress(struct kv__resends *r, const struct kv__resend_call *call)
{
    bool pending = false;
    for (struct request request = {.session = call->session}; next_pending(r, &request); save(r, &request)) {
        if (call->op->code == KV_KEPT_POLL && call->op->off == request.delivered) request.tried = request.delivered;
        request.heard = call->now;
        pending |= is_pending(&request);
    }
    return pending;
}

struct kv_reply kv__resends_deliver(struct kv__resends *r, uint64_t session, uint64_t now)
{
    buf_clear(&r->reply);
    for (struct request request = {.session = session}; next_pending(r, &request); save(r, &request)) {
        request.delivered = now;
        put_u64(&r->reply, request.ino);
    }
    return (struct kv_reply){.off = now, .data = buf_slice(&r->reply)};
}

/* ---- other clients ---- */

/* Returns false if the mount has been silent for too long. */
static bool want(struct kv__resends *r, struct request request, uint64_t arrived, uint64_t now)
{
    if (!is_pending(&request)) request.heard = now;
    request.wanted = max_u64(request.wanted, arrived);
    save(r, &request);
    return now < request.heard + SILENCE_NS;
}

/* A mount that has taken the request polls again only when all its pages are written. */
enum kv__write_back kv__resends_write_back(struct kv__resends *r, uint64_t session, uint64_t alive_at, uint64_t arrived,
                                           uint64_t now)
{
    const struct request request = load(r, session, KV_KEPT_DIRTY);
    if (request.tried >= arrived) return KV_WRITE_BACK_DONE;
    if (now >= arrived + WAIT_NS) return KV_WRITE_BACK_OVERDUE;
    bool is_alive =
        want(r, request, arrived, now) || (request.delivered > request.tried && now < alive_at + SILENCE_NS);
    if (request.wanted < arrived) return KV_WRITE_BACK_NEW;
    return is_alive ? KV_WRITE_BACK_AWAITED : KV_WRITE_BACK_OVERDUE;
}

struct waiter {
    struct kv__resends *resends;
    const struct omap *map;
    struct kv__resend_call call;
    bool waits;
};

/* Two mounts that have marked the same file would wait for each other. */
static void ask(void *waiter, const struct kv__mark *mark)
{
    struct waiter *w = waiter;
    const struct request request = load(w->resends, mark->session, mark->ino);
    if (request.tried >= w->call.arrived || kv__mark_get(w->map, mark->ino, w->call.session) & KV_KEPT_HELD) return;
    w->waits |= want(w->resends, request, w->call.arrived, w->call.now);
}

bool kv__resends_delay(struct kv__resends *r, const struct kv__store *st, struct kv__resend_call call)
{
    struct waiter w = {.resends = r, .map = st->map, .call = call};
    struct key key;
    check(call.arrived <= call.now);
    if (call.op->code == KV_KEPT_POLL) return !note_progress(r, &call) && call.now < call.arrived + POLL_NS;
    if (kv_sends_kept_pages(call.op)) note_progress(r, &call);
    /* A request for an earlier mark may have been left pending. */
    if (call.op->code == KV_KEPT_MARK && !kv__mark_get(st->map, call.op->ino, call.session))
        omap_del(r->requests, key_of(&key, call.session, call.op->ino));
    kv__kept_refusal(st, call.session, call.op, ask, &w);
    return w.waits && call.now < call.arrived + WAIT_NS;
}

/* ---- lifetime ---- */

void kv__resends_tick(struct kv__resends *r, uint64_t now)
{
    struct key key;
    for (struct request request = {0}; next(r, &request);)
        if (now > request.wanted + WAIT_NS) omap_del(r->requests, key_of(&key, request.session, request.ino));
}

struct kv__resends *kv__resends_new(void)
{
    struct kv__resends *r = xcalloc(1, sizeof *r);
    r->requests = omap_new();
    return r;
}

void kv__resends_free(struct kv__resends *r)
{
    omap_free(r->requests);
    buf_free(&r->reply);
    free(r);
}
