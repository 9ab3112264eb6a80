/* stream.c - sends local changes and returned leases to the log, in order and in chunks.
 *
 * A return follows the changes that were made under the lease, so it never has to wait for them. If a chunk fails, the
 * store rejects all later ones. Nothing is replayed, because other clients may have changed the files since. */
#include "cache/state.h"

#include <stdlib.h>

#define CHANGE_DELAY_NS  (10 * NS_PER_MS) /* how long a chunk collects changes if nobody is waiting for it */
#define RETURN_DELAY_NS  (100 * NS_PER_MS)
#define AGE_MAX_NS       (100 * NS_PER_MS)
#define CHUNK_BYTES      ((size_t)512 * KIB)
#define HEAVY_WORK       64u
#define LOGGED_PATHS_MAX 100u
#define PATH_BYTES       300u

struct chunk {
    struct list link;
    struct kv_call call;
    uint64_t number, sent, bytes;
};

static void report_loss(struct cache *c, int status)
{
    char path[PATH_BYTES];
    unsigned inodes = 0;
    c->stats.losses++;
    c->stream.unreported_loss = true;
    list_for_each(link, &c->entries.lru)
    {
        const struct entry *e = container_of(link, struct entry, lru);
        if (!cache__dirty(c, e)) continue;
        omap_put(c->stream.lost, slice_of(&e->ino, sizeof e->ino), (struct slice){0});
        c->config.hooks.lost(c->config.hooks.arg, e->ino);
        if (inodes++ >= LOGGED_PATHS_MAX) continue;
        trace_error(c->config.trace, "write-back: lost changes to %s (inode %llu)",
                    cache__path(c, e, path, sizeof path), (unsigned long long)e->ino);
    }
    bool revoked = status == -ESTALE || status == QE_SESSION;
    trace_error(c->config.trace,
                "write-back: uncommitted changes to %u files and directories were lost: %s. Check these files and "
                "write them again",
                inodes,
                revoked ? "the mount was paused or disconnected until the cluster revoked its leases"
                        : err_text(status));
    cache__fail_dependents(c);
}

bool cache__take_loss(struct cache *c, uint64_t ino)
{
    bool lost = omap_del(c->stream.lost, slice_of(&ino, sizeof ino)) || c->stream.unreported_loss;
    c->stream.unreported_loss = false;
    return lost;
}

static void abandon(struct cache *c, int status)
{
    struct stream *s = &c->stream;
    if (s->last_change > s->committed) report_loss(c, status);
    buf_clear(&s->records);
    s->work = 0;
    s->committed = ++s->sent;
    cache__epoch_close(c);
}

static void on_committed(struct kv_call *call, const struct kv_reply *reply)
{
    struct cache *c = cache__enter(call->arg);
    struct chunk *chunk = container_of(call, struct chunk, call);
    bool current = chunk->number > c->stream.committed && !c->freeing;
    list_remove(&chunk->link);
    c->stream.bytes_in_flight -= chunk->bytes;
    if (current && reply->status < 0) {
        abandon(c, reply->status);
    } else if (current) {
        c->stream.committed = chunk->number;
        if (reply->update.n) cache__apply_update(c, reply->update, chunk->sent);
    }
    free(chunk);
    cache__wake(c);
    cache__epoch_step(c);
}

void cache__stream_flush(struct cache *c)
{
    struct stream *s = &c->stream;
    if (s->records.n == 0) return;
    struct chunk *chunk = xmalloc(sizeof *chunk);
    *chunk = (struct chunk){.number = ++s->sent, .sent = c->now, .bytes = s->records.n};
    const struct kv_op op = {.code = KV_LEASE_STREAM,
                             .off = c->epoch.id,
                             .off2 = s->position++,
                             .len = s->work,
                             .data = buf_slice(&s->records)};
    chunk->call = (struct kv_call){.op = op, .done = on_committed, .arg = c};
    list_push_back(&s->in_flight, &chunk->link);
    s->bytes_in_flight += chunk->bytes;
    kv_call(c->client, &chunk->call);
    buf_clear(&s->records);
    s->work = 0;
    clock_disarm(c->clock, &s->timer);
}

static void added(struct cache *c, uint32_t work)
{
    struct stream *s = &c->stream;
    s->work += work;
    if (s->work >= KV_LEASE_BATCH_MAX || s->records.n >= CHUNK_BYTES) cache__stream_flush(c);
}

uint64_t cache__stream_change(struct cache *c, const struct kv_op *op, uint64_t new_ino, int64_t time, bool heavy)
{
    struct stream *s = &c->stream;
    if (s->last_change <= s->sent) clock_arm(c->clock, &s->timer, c->now + CHANGE_DELAY_NS);
    s->last_change = s->sent + 1;
    kv_lease_change_encode(op, new_ino, time, &s->records);
    added(c, heavy ? HEAVY_WORK : 1);
    return s->last_change;
}

void cache__stream_return(struct cache *c, uint64_t ino, enum kv_lease level)
{
    struct stream *s = &c->stream;
    if (s->records.n == 0) clock_arm(c->clock, &s->timer, c->now + RETURN_DELAY_NS);
    kv_lease_return_encode(ino, level, &s->records);
    added(c, 1);
}

bool cache__stream_full(const struct cache *c)
{
    const struct stream *s = &c->stream;
    if (list_empty(&s->in_flight)) return false;
    uint64_t age = c->now - container_of(s->in_flight.next, struct chunk, link)->sent + CHANGE_DELAY_NS;
    return age >= AGE_MAX_NS || s->bytes_in_flight >= min_u64(KV_LEASE_CREDIT - CHUNK_BYTES - MIB, c->config.bytes / 2);
}

static void on_timer(struct timer *timer) { cache__stream_flush(cache__enter(timer->arg)); }

void cache__stream_init(struct cache *c)
{
    list_init(&c->stream.in_flight);
    c->stream.lost = omap_new();
    c->stream.timer = (struct timer){.fire = on_timer, .arg = c};
}

void cache__stream_free(struct cache *c)
{
    struct stream *s = &c->stream;
    while (!list_empty(&s->in_flight)) kv_cancel(c->client, &container_of(s->in_flight.prev, struct chunk, link)->call);
    clock_disarm(c->clock, &s->timer);
    buf_free(&s->records);
    omap_free(s->lost);
}
