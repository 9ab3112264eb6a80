/* data.c - serves reads of leased files from memory, and fetches what is missing. */
#include "mount/cache/state.h"
#include "kv/proto/file_effect.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>

/* Large writes beyond the start of a file are not kept, so that copying a big file does not flush the cache. */
#define KEPT_START     ((uint64_t)4 * MIB)
#define KEPT_WRITE_MAX ((uint64_t)16 * KIB)

struct fetch {
    struct list link; /* in cache.fetches, until the range changes or the lease goes */
    struct kv_call call;
};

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

/* The lease proves that this version is current, so any node that has reached it can supply the data. */
static uint64_t committed_version(const struct cache *c, const struct entry *e)
{
    struct fs_attr attr;
    return e->latches || cache__dirty(c, e) || fs_getattr(c->fs, e->ino, &attr) ? 0 : attr.version;
}

static void fetch(struct cache *c, const struct entry *e, uint64_t off, uint64_t end)
{
    struct fetch *f = xmalloc(sizeof *f);
    f->call = (struct kv_call){.done = on_fetched, .arg = c};
    f->call.op = (struct kv_op){.code = KV_READ, .ino = e->ino, .off = off, .len = min_u64(end - off, KV_DATA_MAX)};
    f->call.op.off2 = committed_version(c, e);
    list_push_back(&c->fetches, &f->link);
    cache__forward_fetch(c, &f->call);
}

bool cache__has_start(struct cache *c, uint64_t ino)
{
    return cache__ranges_gap(&c->data, ino, 0, 1) || find_fetch(c, ino, 0, 1);
}

void cache__prefetch(struct cache *c, const struct entry *e, uint64_t off, uint64_t end, uint64_t unit)
{
    while ((off = cache__ranges_gap(&c->data, e->ino, off, end)) < end) {
        const struct fetch *f = find_fetch(c, e->ino, off, off + 1);
        uint64_t next = f ? f->call.op.off + f->call.op.len : min_u64(end, round_up(off + 1, unit));
        if (!f) fetch(c, e, off, next);
        off = next;
    }
}

enum verdict cache__read(struct cache *c, struct entry *e, const struct kv_op *op, bool may_ask, struct kv_reply *reply)
{
    struct fs_attr attr;
    if (fs_getattr(c->fs, e->ino, &attr) || !S_ISREG(attr.mode) || op->len > KV_DATA_MAX) return VERDICT_FORWARD;
    uint64_t off = min_u64(op->off, attr.size);
    uint64_t end = min_u64(off + op->len, attr.size);
    uint64_t gap = cache__ranges_gap(&c->data, e->ino, off, end);
    c->data_used = c->now;
    if (e->scan.expected && cache__has_start(c, e->ino)) cache__scan_read(c, e, false);
    if (gap == end) {
        cache__read_ahead(c, e, op, attr.size);
        *reply = (struct kv_reply){.data = cache__ranges_read(&c->data, e->ino, off, end, c->now)};
        return VERDICT_DONE;
    }
    if (find_fetch(c, e->ino, gap, gap + 1)) return VERDICT_STALL;
    if (!may_ask || end - off > c->config.bytes / 4) return VERDICT_FORWARD;
    if (off > 0) cache__pattern(&c->patterns, e->ino, c->now)->missed = true;
    uint64_t unit = off == 0 ? SMALL_FETCH : FETCH_PAGE;
    fetch(c, e, gap / FETCH_PAGE * FETCH_PAGE, min_u64(attr.size, round_up(end, unit)));
    if (gap == 0 && attr.size <= SMALL_FETCH) cache__scan_read(c, e, true);
    return VERDICT_STALL;
}

void cache__data_truncate(struct cache *c, uint64_t ino, uint64_t size)
{
    discard_fetches(c, ino, size, UINT64_MAX);
    cache__ranges_truncate(&c->data, ino, size);
    if (size == 0) cache__pattern_forget(&c->patterns, ino);
}

struct fs_attr cache__data_before(const struct cache *c, const struct kv_op *op)
{
    const struct kv_file_effect effect = kv_file_effect_of(op);
    struct fs_attr attr;
    return effect.contents && fs_getattr(c->fs, effect.ino, &attr) == 0 ? attr : (struct fs_attr){0};
}

/* A file that grows has zeros from its old end up to the new data. The versions prove that the old end is known. */
static void note_hole(struct cache *c, const struct kv_op *op, const struct fs_attr *before,
                      const struct kv_reply *reply)
{
    if (!before->ino || reply->attr.version != before->version + 1) return;
    uint64_t off = before->size, end = reply->attr.size;
    if (op->code != KV_FALLOCATE) {
        end = min_u64(end, op->code == KV_WRITE ? reply->off : kv_file_effect_of(op).first);
    } else if (op->flags & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) {
        off = min_u64(off, op->off);
        end = min_u64(end, op->off + op->len);
    }
    if (off >= end) return;
    cache__data_truncate(c, before->ino, off);
    cache__ranges_add_hole(&c->data, before->ino, off, end);
}

void cache__data_changed(struct cache *c, const struct kv_op *op, const struct fs_attr *before,
                         const struct kv_reply *reply)
{
    const struct kv_file_effect effect = kv_file_effect_of(op);
    if (op->code != KV_WRITE && effect.first < effect.end) cache__data_truncate(c, effect.ino, effect.first);
    const struct entry *e = effect.contents ? cache__find(c, effect.ino) : NULL;
    if (!e || e->level == KV_LEASE_NONE) return;
    c->data_used = c->now;
    note_hole(c, op, before, reply);
    if (op->code != KV_WRITE) return;
    const bool is_kept = reply->off < KEPT_START || op->data.n <= KEPT_WRITE_MAX;
    discard_fetches(c, op->ino, reply->off, reply->off + op->data.n);
    cache__ranges_write(&c->data, op->ino, reply->off, op->data, is_kept);
}
