/* locks.c - see locks.h.
 *
 * A reply to a poll promises that the mount will not be evicted for KV_LOCK_SILENCE_S. The leader keeps that promise
 * by not answering once it has proposed the eviction, and a new leader keeps it by counting from zero. Silence is
 * counted in ticks, and it also starts from zero after a pause of the leader itself. */
#include "kv/server/locks/locks.h"

#include "kv/lock/rows.h"
#include "kv/store/locks/dormant.h"
#include "kv/store/locks/locks.h"

#define SILENT_TICKS (KV_LOCK_SILENCE_S * NS_PER_S / KV_TICK_NS)
#define EVICTING     UINT64_MAX /* in place of a number of ticks */

static uint64_t silence_of(const struct kv_server *s, uint64_t session)
{
    struct slice value;
    bool found = s->lock_silence && omap_get(s->lock_silence, slice_of(&session, sizeof session), &value);
    return found ? load_u64(value.p) : 0;
}

static void set_silence(struct omap *silence, uint64_t session, uint64_t ticks)
{
    omap_put(silence, slice_of(&session, sizeof session), slice_of(&ticks, sizeof ticks));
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
    uint64_t ticks = silence_of(s, q->op.off);
    bool first = q->tries++ == 0;
    if (reply->status < 0) return false;
    if (ticks != EVICTING) {
        if (first && ticks) set_silence(s->lock_silence, q->op.off, 0);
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

/* ---- eviction ---- */

void kv__locks_review_query(const struct kv_server *s, struct kv_reply *reply)
{
    if (reply->status == 0 && silence_of(s, reply->off) >= SILENT_TICKS / 2) reply->status = -EBUSY;
}

/* A poll can be delayed by large writes on a slow link, or by this node's backpressure. */
static bool is_sending(const struct kv_server *s, uint64_t session)
{
    uint64_t now = clock_now(s->clock);
    list_for_each(l, &s->conns)
    {
        const struct kv__conn *c = container_of(l, struct kv__conn, link);
        if (c->session == session && c->alive_at && now - c->alive_at < (SILENT_TICKS - 1) * KV_TICK_NS) return true;
    }
    return kv__flow_load(s)->flooded;
}

/* `replaced` is true for a session of kv__orphans_find_replaced(). */
static uint64_t count_tick(struct kv_server *s, uint64_t session, bool replaced)
{
    uint64_t ticks = silence_of(s, session);
    if (ticks == EVICTING) return EVICTING;
    if (clock_now(s->clock) < kv__leases_awake_since(s) + KV_TICK_NS / 2) ticks = 0;
    if (ticks < SILENT_TICKS) return ticks + 1;
    bool holds_space = replaced && fs_owed(&s->store->fs, session, 0, &(uint64_t){0}, 1);
    if (is_sending(s, session) || !(holds_space || kv__locks_wanted(s->store, session, kv__cluster_now(s))))
        return ticks;
    if (!kv__leases_fence(s, session)) return ticks;
    trace_warn(s->trace, "evicting session %llx: it has been silent for %u s and %s", (unsigned long long)session,
               KV_LOCK_SILENCE_S,
               holds_space ? "has been mounted again, and the cluster needs the space of deleted files"
                           : "another mount needs its file locks");
    kv__propose_own(s, &(struct kv_op){.code = KV_LOCK_EVICT, .ino = session});
    return EVICTING;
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
        if (silence_of(s, id) == EVICTING && kv__session_load(s->store->map, id, &session))
            set_silence(next, id, EVICTING);
    }
}

void kv__locks_tick(struct kv_server *s)
{
    if (!s->leading) return;
    struct omap *next = omap_new();
    struct buf replaced = {0};
    keep_evictions(s, next);
    kv__orphans_find_replaced(s, &replaced);
    for (struct reader in = reader_of(buf_slice(&replaced)); reader_left(&in);) {
        uint64_t session = get_u64(&in);
        set_silence(next, session, count_tick(s, session, true));
    }
    buf_free(&replaced);
    for (uint64_t session = 0; kv__lock_next_id(s->store->map, LOCK_ROW_FILE, &session);)
        if (!kv__is_dormant(s->store->map, session) &&
            !omap_get(next, slice_of(&session, sizeof session), &(struct slice){0}))
            set_silence(next, session, count_tick(s, session, false));
    omap_free(s->lock_silence);
    s->lock_silence = next;
}
