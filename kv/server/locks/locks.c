/* locks.c - see locks.h.
 *
 * A reply to a poll promises that the mount will not be evicted for KV_LOCK_SILENCE_S. The leader keeps that promise
 * by not answering once it has proposed the eviction, and a new leader keeps it by counting from zero. Silence is
 * counted in ticks, and it also starts from zero after a pause of the leader itself.
 *
 * A lock refuses a request only if its mount has shown a sign of life in the last OVERDUE_NS. Otherwise the leader has
 * the request repeated until that mount is back or evicted. For example, machine A dies with a lock, and 20 s later a
 * service on B asks for it once, without waiting. Only that request makes the lock wanted, so the eviction comes after
 * it, and a refusal would make the service fail for a lock that nobody uses. */
#include "kv/server/locks/locks.h"

#include "kv/lock/rows.h"
#include "kv/store/locks/dormant.h"
#include "kv/store/locks/locks.h"

#define SILENT_TICKS (KV_LOCK_SILENCE_S * NS_PER_S / KV_TICK_NS)
#define EVICTING     UINT64_MAX /* in place of a number of ticks */
#define OVERDUE_NS   (KV_LOCK_SILENCE_S * NS_PER_S / 2)

struct silence {
    uint64_t ticks;
    uint64_t heard_at; /* its last poll or lock request, or 0 if this leader has had none */
};

static struct silence silence_of(const struct kv_server *s, uint64_t session)
{
    struct silence silence = {0};
    struct slice value;
    if (s->lock_silence && omap_get(s->lock_silence, slice_of(&session, sizeof session), &value))
        memcpy(&silence, value.p, sizeof silence);
    return silence;
}

static void set_silence(struct omap *all, uint64_t session, struct silence silence)
{
    omap_put(all, slice_of(&session, sizeof session), slice_of(&silence, sizeof silence));
}

static void note_life(struct kv_server *s, uint64_t session, uint64_t ticks)
{
    if (!s->lock_silence) s->lock_silence = omap_new();
    set_silence(s->lock_silence, session, (struct silence){.ticks = ticks, .heard_at = clock_now(s->clock)});
}

void kv__locks_reset(struct kv_server *s)
{
    omap_free(s->lock_silence);
    s->lock_silence = NULL;
}

/* ---- polls ---- */

static bool is_news(const struct kv__query *q, const struct kv_reply *reply)
{
    return reply->status < 0 || (reply->off && reply->off != q->op.off2);
}

bool kv__locks_park(struct kv__query *q, const struct kv_reply *reply)
{
    struct kv_server *s = q->server;
    bool first = q->tries++ == 0;
    if (reply->status < 0) return false;
    if (silence_of(s, q->op.off).ticks != EVICTING) {
        if (first) note_life(s, q->op.off, 0);
        if (!first || !q->op.flags || is_news(q, reply)) return false;
    }
    kv__query_pause(q);
    list_push_back(&q->conn->absent, &q->link);
    return true;
}

static bool has_news(const struct kv__query *q)
{
    if (q->op.code != KV_LOCK_POLL) return false;
    struct kv__result res = {0};
    res.reply.status = kv__locks_poll(q->server->store, &q->op, &res);
    bool news = is_news(q, &res.reply);
    kv__result_free(&res);
    return news;
}

static void wake_connection(struct kv__conn *c)
{
    bool news = false;
    list_for_each(l, &c->absent) news |= has_news(container_of(l, struct kv__query, link));
    if (!news) return;
    c->refs++;
    kv__query_release_absent(c);
    kv__query_release_held(c);
    kv__conn_unref(c);
}

void kv__locks_wake(struct kv_server *s)
{
    if (!s->store->local.lock_notices) return;
    s->store->local.lock_notices = false;
    list_for_each_safe(l, next, &s->conns) wake_connection(container_of(l, struct kv__conn, link));
}

/* ---- requests that meet the lock of a silent mount ---- */

static bool has_sent(const struct kv_server *s, uint64_t session, uint64_t within_ns)
{
    uint64_t now = clock_now(s->clock);
    list_for_each(l, &s->conns)
    {
        const struct kv__conn *c = container_of(l, struct kv__conn, link);
        if (c->session == session && c->alive_at && now - c->alive_at < within_ns) return true;
    }
    return false;
}

/* A poll can be delayed by large writes on a slow link, or by this node's backpressure. */
static bool is_sending(const struct kv_server *s, uint64_t session, uint64_t within_ns)
{
    return has_sent(s, session, within_ns) || kv__flow_load(s)->flooded;
}

/* A mount that stays overdue is evicted once its lock is wanted, so no request is repeated forever. */
static bool is_overdue(const struct kv_server *s, uint64_t session)
{
    const uint64_t heard_at = silence_of(s, session).heard_at;
    if (heard_at && clock_now(s->clock) - heard_at < OVERDUE_NS) return false;
    return !is_sending(s, session, OVERDUE_NS);
}

void kv__locks_review_query(const struct kv_server *s, struct kv_reply *reply)
{
    if (reply->status == 0 && reply->off && is_overdue(s, reply->off)) reply->status = -EBUSY;
}

void kv__locks_review_change(const struct kv__conn *c, enum kv_code code, struct kv_reply *reply, struct buf *data)
{
    struct kv_server *s = c->server;
    if (code != KV_LOCK || reply->status < 0) return;
    note_life(s, c->session, silence_of(s, c->session).ticks); /* A new holder has not polled yet. */
    const uint64_t holder = kv__lock_result_postpone(reply->data, data);
    if (holder && is_overdue(s, holder)) reply->data = buf_slice(data);
}

/* ---- eviction ---- */

bool kv__locks_is_silent(void *server, uint64_t session)
{
    const struct kv_server *s = server;
    return silence_of(s, session).ticks >= SILENT_TICKS && !is_sending(s, session, (SILENT_TICKS - 1) * KV_TICK_NS);
}

/* The tick after SILENT_TICKS evicts, and a later leader counts from zero. A session may also expire. */
uint64_t kv__locks_promise_ns(void *server, uint64_t session)
{
    struct kv_server *s = server;
    const uint64_t ticks = silence_of(s, session).ticks, now = kv__cluster_now(s);
    struct kv__session row;
    if (ticks == EVICTING || !kv__session_load(s->store->map, session, &row)) return 0;
    uint64_t left = SILENT_TICKS - min_u64(ticks, SILENT_TICKS);
    if (ticks > 2 && has_sent(s, session, KV_TICK_NS)) left = SILENT_TICKS - 2;
    return min_u64(left * KV_TICK_NS, kv__session_due(&row) - min_u64(kv__session_due(&row), now));
}

/* `replaced` is true for a session of kv__orphans_find_replaced(). */
static uint64_t count_tick(struct kv_server *s, uint64_t session, uint64_t ticks, bool replaced)
{
    if (ticks == EVICTING) return EVICTING;
    if (clock_now(s->clock) < kv__leases_awake_since(s) + KV_TICK_NS / 2) ticks = 0;
    if (ticks < SILENT_TICKS) return ticks + 1;
    bool holds_space = replaced && fs_owed(&s->store->fs, session, 0, &(uint64_t){0}, 1);
    if (is_sending(s, session, (SILENT_TICKS - 1) * KV_TICK_NS)) return ticks;
    if (!holds_space && !kv__locks_wanted(s->store, session, kv__cluster_now(s))) return ticks;
    if (!kv__leases_fence(s, session)) return ticks;
    trace_warn(s->trace, "evicting session %llx: it has been silent for %u s and %s", (unsigned long long)session,
               KV_LOCK_SILENCE_S,
               holds_space ? "has been mounted again, and the cluster needs the space of deleted files"
                           : "another mount needs its file locks");
    kv__propose_own(s, &(struct kv_op){.code = KV_LOCK_EVICT, .ino = session});
    return EVICTING;
}

static void advance_silence(struct kv_server *s, struct omap *next, uint64_t session, bool replaced)
{
    struct silence silence = silence_of(s, session);
    silence.ticks = count_tick(s, session, silence.ticks, replaced);
    set_silence(next, session, silence);
}

/* A mount may release its last lock while its eviction is in the log. It must stay marked until it has ended. */
static void keep_evictions(const struct kv_server *s, struct omap *next)
{
    const uint8_t lowest = 0;
    struct omap_iter it;
    struct kv__session session;
    if (!s->lock_silence) return;
    for (omap_seek(&it, s->lock_silence, slice_of(&lowest, 1)); it.valid; omap_next(&it)) {
        uint64_t id = load_u64(omap_iter_key(&it).p);
        const struct silence silence = silence_of(s, id);
        if (silence.ticks == EVICTING && kv__session_load(s->store->map, id, &session)) set_silence(next, id, silence);
    }
}

void kv__locks_tick(struct kv_server *s)
{
    if (!s->leading) return;
    struct omap *next = omap_new();
    struct buf replaced = {0};
    keep_evictions(s, next);
    kv__orphans_find_replaced(s, &replaced);
    for (struct reader in = reader_of(buf_slice(&replaced)); reader_left(&in);)
        advance_silence(s, next, get_u64(&in), true);
    buf_free(&replaced);
    for (uint64_t session = 0; kv__lock_next_id(s->store->map, LOCK_ROW_FILE, &session);)
        if (!kv__is_dormant(s->store->map, session) &&
            !omap_get(next, slice_of(&session, sizeof session), &(struct slice){0}))
            advance_silence(s, next, session, false);
    omap_free(s->lock_silence);
    s->lock_silence = next;
}
