/* release.c - keeps track of the leases that the mount holds, and returns them. */
#include "cache/state.h"

#include <sys/stat.h>

#define EXCLUSIVE_IDLE_NS (1 * NS_PER_S)
#define SIBLING_IDLE_NS   (50 * NS_PER_MS)
#define CHECK_NS          (50 * NS_PER_MS)
#define REPEAT_NS         (2 * NS_PER_MS) /* for an invalidation that came before the kernel knew the inode */
#define SWEEP_RECALLS     3u    /* So many recalls in a directory within SWEEP_NS suggest that more will follow. */
#define SWEEP_ENTRIES     1024u /* A few changes must not cost a reader all leases in a large directory. */
#define SWEEP_NS          (1 * NS_PER_S)
#define CALM_REPLIES      256u /* They cost far more than a lease and its recall. */

static const struct backoff_rule CONTENDED = {1 * NS_PER_S, 30 * NS_PER_S, BACKOFF_MEMORY_NS};

static void set_held(struct cache *c, struct entry *e, enum kv_lease held)
{
    c->stats.leases -= e->held != KV_LEASE_NONE;
    c->stats.exclusive_leases -= e->held == KV_LEASE_EXCLUSIVE;
    e->held = held;
    c->stats.leases += held != KV_LEASE_NONE;
    c->stats.exclusive_leases += held == KV_LEASE_EXCLUSIVE;
}

void cache__hold(struct cache *c, struct entry *e, enum kv_lease level)
{
    e->level = level;
    set_held(c, e, level);
    list_remove(&e->aging);
    if (level != KV_LEASE_EXCLUSIVE) return;
    e->changed = c->now;
    list_push_back(&c->leases.exclusive, &e->aging);
    cache__tick_by(c, c->now + EXCLUSIVE_IDLE_NS);
}

/* Drops all that a lease has covered, except for the replica's rows. */
static void stop_relying(struct cache *c, struct entry *e)
{
    e->level = KV_LEASE_NONE;
    e->demand.misses = e->demand.served = e->demand.calm_left = 0;
    cache__data_truncate(c, e->ino, 0);
    cache__invalidate(c, e);
    cache__recall_names(c, e->ino);
    cache__names_uncertain(c, e);
}

static void drop(struct cache *c, struct entry *e)
{
    if (e->level == KV_LEASE_NONE) return;
    cache__listing_outdate(c, e);
    fs_forget(c->fs, e->ino);
    stop_relying(c, e);
}

void cache__release(struct cache *c, struct entry *e, enum kv_lease keep)
{
    if (keep < KV_LEASE_ATTR) drop(c, e);
    /* Others are about to see local changes, whose callers may not have updated the kernel's attributes yet. */
    if (e->level == KV_LEASE_EXCLUSIVE) cache__invalidate(c, e);
    if (e->level > keep) e->level = keep;
    cache__scan_released(c, e);
    enum kv_lease needed = e->level != KV_LEASE_NONE ? e->level : cache__kernel_needs(c, e);
    if (needed < e->held || (e->demand.asking && !e->demand.withdrawn)) {
        e->demand.withdrawn = e->demand.asking;
        set_held(c, e, needed);
        cache__stream_return(c, e->ino, needed);
    }
    check(e->level <= e->held);
    list_remove(&e->aging);
    if (e->held == e->level) return;
    list_push_back(&c->leases.deferred, &e->aging);
    cache__tick_by(c, c->now + CHECK_NS);
}

void cache__share_unchanged(struct cache *c, uint64_t idle)
{
    list_for_each_safe(link, next, &c->leases.exclusive)
    {
        struct entry *e = container_of(link, struct entry, aging);
        if (c->now - e->changed < idle) break;
        cache__release(c, e, KV_LEASE_SHARED);
    }
}

/* Another client that works through a directory would otherwise pay for one recall per file. */
static void release_siblings(struct cache *c, uint64_t parent)
{
    struct entry *dir = cache__find(c, parent);
    if (!dir || cache__burst(&dir->demand.child_recalls, c->now, SWEEP_NS) < SWEEP_RECALLS) return;
    dir->demand.child_recalls.count = 0;
    unsigned left = SWEEP_ENTRIES;
    list_for_each_safe(link, next, &dir->children)
    {
        struct entry *e = container_of(link, struct entry, sibling);
        if (c->now - e->used < SIBLING_IDLE_NS) continue;
        if (left-- == 0) break;
        list_remove(link);
        if (e->level != KV_LEASE_NONE) cache__release(c, e, KV_LEASE_NONE);
    }
}

void cache__recall(struct cache *c, const struct kv_lease_request *recall)
{
    struct entry *e = cache__find(c, recall->ino);
    if (!e) return;
    /* The leader repeats a recall until the return has been applied. */
    if (e->level <= recall->level) return;
    c->stats.recalls++;
    if (e->level == KV_LEASE_EXCLUSIVE) {
        backoff_fail(&e->demand.exclusive, &CONTENDED, c->now);
        cache__share_unchanged(c, SIBLING_IDLE_NS);
    }
    bool earned = e->demand.served >= EARNED_SERVED && recall->level != KV_LEASE_NONE && cache__listing(c, e);
    cache__release(c, e, recall->level);
    if (recall->level >= KV_LEASE_SHARED) return;
    cache__disturb(c, e);
    if (e->held > e->level) cache__tick_by(c, c->now + REPEAT_NS);
    if (earned) {
        e->demand.shared = (struct backoff){.until = c->now + EARNED_PAUSE_NS};
        return;
    }
    backoff_fail(&e->demand.shared, &CONTENDED, c->now);
    e->demand.calm_left = CALM_REPLIES;
    release_siblings(c, e->parent);
}

/* One change every few seconds would otherwise keep the pause at its maximum, while each path through the directory
 * costs two round trips. */
void cache__note_calm(struct cache *c, const struct fs_attr *attr)
{
    struct entry *dir = S_ISDIR(attr->mode) ? cache__find(c, attr->ino) : NULL;
    if (!dir || !dir->demand.calm_left) return;
    struct demand *d = &dir->demand;
    if (d->calm_ctime != (uint32_t)attr->ctime) d->calm_left = CALM_REPLIES;
    d->calm_ctime = (uint32_t)attr->ctime;
    if (--d->calm_left == 0) d->shared.until = min_u64(d->shared.until, c->now);
}

void cache__release_idle(struct cache *c)
{
    size_t queued = c->stream.records.n;
    cache__share_unchanged(c, EXCLUSIVE_IDLE_NS);
    list_for_each_safe(link, next, &c->leases.deferred)
    {
        struct entry *e = container_of(link, struct entry, aging);
        check(e->level < e->held);
        cache__invalidate(c, e);
        if (cache__kernel_needs(c, e) < e->held) cache__release(c, e, KV_LEASE_NONE);
    }
    if (c->stream.records.n != queued) cache__stream_flush(c);
    if (!list_empty(&c->leases.exclusive) || !list_empty(&c->leases.deferred)) cache__tick_by(c, c->now + CHECK_NS);
}

void cache__release_epoch(struct cache *c)
{
    check(c->stream.committed == c->stream.sent && c->stream.state == STREAM_FLOWING);
    /* Deleting the rows one by one would stall a mount with many leases. */
    kv_replica_free(c->replica);
    c->replica = kv_replica_new();
    c->fs = kv_replica_fs(c->replica);
    list_for_each(link, &c->entries.lru)
    {
        struct entry *e = container_of(link, struct entry, lru);
        cache__listing_forget(c, e);
        if (e->level != KV_LEASE_NONE) stop_relying(c, e);
        cache__scan_released(c, e);
        cache__hold(c, e, KV_LEASE_NONE);
        e->demand.withdrawn = e->demand.asking;
    }
}
