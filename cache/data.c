/* data.c - serves reads of leased files from memory, fetches what is missing and reads ahead. */
#include "cache/state.h"

#include <stdlib.h>
#include <sys/stat.h>

#define PAGE        ((uint64_t)4 * KIB)
#define SMALL_FETCH ((uint64_t)128 * KIB) /* for the start of a file and for short runs of reads */
#define AHEAD_MAX   (3 * CACHE_BLOCK)
/* Large writes beyond the start of a file are not kept, so that copying a big file does not flush the cache. */
#define KEPT_START     ((uint64_t)4 * MIB)
#define KEPT_WRITE_MAX ((uint64_t)16 * KIB)

struct fetch {
    struct list link; /* in cache.fetches, until the range changes or the lease goes */
    struct kv_call call;
};

static uint64_t round_up(uint64_t n, uint64_t unit) { return (n + unit - 1) / unit * unit; }

static struct fetch *find_fetch(struct cache *c, uint64_t ino, uint64_t off, uint64_t end)
{
    list_for_each(link, &c->fetches)
    {
        struct fetch *f = container_of(link, struct fetch, link);
        const struct kv_op *op = &f->call.op;
        if (op->ino == ino && op->off < end && off < op->off + op->len) return f;
    }
    return NULL;
}

static void discard_fetches(struct cache *c, uint64_t ino, uint64_t off, uint64_t end)
{
    for (struct fetch *f = find_fetch(c, ino, off, end); f; f = find_fetch(c, ino, off, end)) list_remove(&f->link);
}

static void on_fetched(struct kv_call *call, const struct kv_reply *reply)
{
    struct cache *c = call->arg;
    struct fetch *f = container_of(call, struct fetch, call);
    if (!list_empty(&f->link) && reply->status >= 0)
        cache__ranges_write(&c->data, call->op.ino, call->op.off, reply->data, true);
    c->data_used = c->now;
    list_remove(&f->link);
    free(f);
    cache__wake(c);
}

static void fetch(struct cache *c, uint64_t ino, uint64_t off, uint64_t end)
{
    struct fetch *f = xmalloc(sizeof *f);
    f->call = (struct kv_call){.done = on_fetched, .arg = c};
    f->call.op = (struct kv_op){.code = KV_READ, .ino = ino, .off = off, .len = min_u64(end - off, KV_DATA_MAX)};
    list_push_back(&c->fetches, &f->link);
    cache__forward(c, &f->call);
}

/* The window grows with the length of the run. */
static void read_ahead(struct cache *c, const struct entry *e, uint64_t size)
{
    uint64_t window = min_u64(min_u64(2 * (e->read_end - e->read_from), AHEAD_MAX), c->config.bytes / 4);
    uint64_t unit = window >= 2 * CACHE_BLOCK ? CACHE_BLOCK : SMALL_FETCH;
    uint64_t limit = min_u64(size, e->read_end + window);
    for (uint64_t at = e->read_end; (at = cache__ranges_gap(&c->data, e->ino, at, limit)) < limit;) {
        const struct fetch *f = find_fetch(c, e->ino, at, at + 1);
        uint64_t end = f ? f->call.op.off + f->call.op.len : min_u64(size, round_up(at + 1, unit));
        if (!f) fetch(c, e->ino, at, end);
        at = end;
    }
}

static void note_read(struct cache *c, struct entry *e, uint64_t off, uint64_t end, uint64_t size)
{
    bool sequential = off == e->read_end && off > 0;
    if (!sequential) e->read_from = off;
    e->read_end = end;
    if (sequential && off / SMALL_FETCH != end / SMALL_FETCH) read_ahead(c, e, size);
}

enum verdict cache__read(struct cache *c, struct entry *e, const struct kv_op *op, bool may_ask, struct kv_reply *reply)
{
    struct fs_attr attr;
    if (fs_getattr(c->fs, e->ino, &attr) || !S_ISREG(attr.mode) || op->len > KV_DATA_MAX) return VERDICT_FORWARD;
    uint64_t off = min_u64(op->off, attr.size);
    uint64_t end = min_u64(off + op->len, attr.size);
    uint64_t gap = cache__ranges_gap(&c->data, e->ino, off, end);
    c->data_used = c->now;
    if (gap == end) {
        note_read(c, e, off, end, attr.size);
        *reply = (struct kv_reply){.data = cache__ranges_read(&c->data, e->ino, off, end)};
        return VERDICT_DONE;
    }
    if (find_fetch(c, e->ino, gap, gap + 1)) return VERDICT_STALL;
    if (!may_ask || end - off > c->config.bytes / 4) return VERDICT_FORWARD;
    uint64_t unit = off == 0 || off == e->read_end ? SMALL_FETCH : PAGE;
    fetch(c, e->ino, gap / PAGE * PAGE, min_u64(attr.size, round_up(end, unit)));
    return VERDICT_STALL;
}

void cache__data_truncate(struct cache *c, uint64_t ino, uint64_t size)
{
    discard_fetches(c, ino, size, UINT64_MAX);
    cache__ranges_truncate(&c->data, ino, size);
}

static void written(struct cache *c, uint64_t ino, uint64_t off, struct slice data)
{
    const struct entry *e = cache__find(c, ino);
    if (!e || e->level == KV_LEASE_NONE) return;
    c->data_used = c->now;
    discard_fetches(c, ino, off, off + data.n);
    cache__ranges_write(&c->data, ino, off, data, off < KEPT_START || data.n <= KEPT_WRITE_MAX);
}

void cache__data_changed(struct cache *c, const struct kv_op *op, const struct kv_reply *reply)
{
    if (op->code == KV_WRITE) written(c, op->ino, reply->off, op->data);
    if (op->code == KV_SETATTR && op->flags & FS_SET_SIZE) cache__data_truncate(c, op->ino, op->len);
    if (op->code == KV_FALLOCATE) cache__data_truncate(c, op->ino, op->off);
    if (op->code == KV_COPY_RANGE) cache__data_truncate(c, op->ino2, op->off2);
}
