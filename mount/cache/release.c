/* release.c - keeps track of the leases that the mount holds, and returns them.
 *
 * The holder batches recalls by returning idle subtrees. If the writer recalled its guesses instead, a wrong guess
 * could revoke the leases of a silent mount. */
#include "mount/cache/programs.h"
#include "mount/cache/state.h"

#define EXCLUSIVE_IDLE_NS (1 * NS_PER_S)
#define PASSAGE_IDLE_NS   (10 * NS_PER_S)
#define SIBLING_IDLE_NS   (50 * NS_PER_MS)
#define CHECK_NS          (50 * NS_PER_MS)
#define REPEAT_NS         (2 * NS_PER_MS) /* for an invalidation that came before the kernel knew the inode */

#define SWEEP_RECALLS   3u /* So many recalls below a directory within SWEEP_NS suggest that more will follow. */
#define SWEEP_NS        (1 * NS_PER_S)
#define SWEEP_COMMITS   128u            /* On a slow link, that time is as long as so many commits. */
#define SWEEP_RETURN_NS (2 * NS_PER_US) /* A sweep makes one return for each such part of the time of a commit. */
#define SWEEP_MIN       (KV_LEASE_BATCH_MAX - FOOTPRINT_MAX)
#define SWEEP_MAX       4096u
#define SWEEP_DEPTH     64u
#define SWEEP_SKIPS     8192u
#define SWEEP_FILE_COST ((uint64_t)16 * KIB) /* Fetching a file again costs as much as so many further bytes. */
#define SWEEP_DOUBLINGS 10u
#define SUBTREE_IDLE_NS (CACHE_KERNEL_NS + SIBLING_IDLE_NS) /* The kernel uses a lent directory without asking. */

static void set_held(struct cache *c, struct entry *e, enum kv_lease held)
{
    c->stats.leases -= e->held != KV_LEASE_NONE;
    c->stats.exclusive_leases -= e->held == KV_LEASE_EXCLUSIVE;
    if (e->held < KV_LEASE_ATTR && held >= KV_LEASE_ATTR) e->tenure = ++c->leases.tenures;
    if (held < KV_LEASE_ATTR) e->delays_return = false;
    e->held = held;
    c->stats.leases += held != KV_LEASE_NONE;
    c->stats.exclusive_leases += held == KV_LEASE_EXCLUSIVE;
}

static void set_level(struct cache *c, struct entry *e, enum kv_lease level)
{
    if (level < KV_LEASE_EXCLUSIVE) e->path.is_new = e->path.is_passed = false;
    if (!cache__has_lease(e)) cache__restart_path(&e->path, c->now);
    e->level = level;
}

void cache__hold(struct cache *c, struct entry *e, enum kv_lease level)
{
    set_level(c, e, level);
    set_held(c, e, level);
    cache__set_passage(&c->entries, e, NULL);
    list_remove(&e->aging);
    if (level != KV_LEASE_EXCLUSIVE) return;
    e->changed = c->now;
    list_push_back(&c->leases.exclusive, &e->aging);
    cache__tick_by(c, c->now + EXCLUSIVE_IDLE_NS);
}

/* Drops all that a lease has covered, except for the replica's rows and what a passage still covers. */
static void stop_relying(struct cache *c, struct entry *e)
{
    set_level(c, e, KV_LEASE_NONE);
    if (!e->path.passage) cache__unname(c, e);
    e->demand.misses = e->demand.served = 0;
    cache__data_truncate(c, e->ino, 0);
    cache__invalidate(c, e);
    (e->path.passage ? cache__recall_entries : cache__recall_names)(c, e->ino);
    cache__names_uncertain(c, e);
    const bool waits = e->delays_return && c->epoch.state != EPOCH_NONE;
    if (c->config.hooks.lease_ends) c->config.hooks.lease_ends(c->config.hooks.arg, e->ino, waits);
}

static void end_passage(struct cache *c, struct entry *e)
{
    if (!e->path.passage) return;
    check(e->level == KV_LEASE_NONE);
    cache__set_passage(&c->entries, e, NULL);
    cache__unname(c, e);
    cache__recall_names(c, e->ino);
}

static void drop(struct cache *c, struct entry *e)
{
    if (e->level == KV_LEASE_NONE) return;
    cache__listing_outdate(c, e);
    fs_forget(c->fs, e->ino);
    stop_relying(c, e);
}

/* Others tend to move or delete the small files of a contended directory, so a shared lease would only cost a recall.
 */
static bool is_left_to_others(const struct cache *c, const struct entry *e)
{
    struct fs_attr attr;
    return cache__new_among(c, e) && cache__find(c, e->parent)->level == KV_LEASE_NONE &&
           fs_getattr(c->fs, e->ino, &attr) == 0 && attr.size <= SMALL_FETCH;
}

static enum kv_lease needed_lease(const struct cache *c, const struct entry *e)
{
    const enum kv_lease needed = e->level != KV_LEASE_NONE ? e->level : cache__kernel_needs(c, e);
    if (needed != KV_LEASE_NONE) return needed;
    return e->path.passage || (e->held != KV_LEASE_NONE && cache__is_running(c, e->ino)) ? KV_LEASE_NAME : needed;
}

void cache__release(struct cache *c, struct entry *e, enum kv_lease keep)
{
    if (keep == KV_LEASE_NONE) end_passage(c, e);
    if (keep < KV_LEASE_ATTR || is_left_to_others(c, e)) drop(c, e);
    /* Others are about to see local changes, whose callers may not have updated the kernel's attributes yet. */
    if (e->level == KV_LEASE_EXCLUSIVE) cache__invalidate(c, e);
    if (e->level > keep) set_level(c, e, keep);
    cache__scan_released(c, e);
    enum kv_lease needed = needed_lease(c, e);
    if (needed < e->held || (e->demand.asking && !e->demand.withdrawn)) {
        e->demand.withdrawn = e->demand.asking;
        set_held(c, e, needed);
        cache__stream_return(c, e->ino, needed);
    }
    check(e->level <= e->held);
    list_remove(&e->aging);
    if (e->held == e->level || (e->held == KV_LEASE_NAME && !e->path.passage)) return;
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

/* ---- recalls ----
 *
 * Another client that works through a tree would pay for one recall per file. After a few recalls, the mount therefore
 * *sweeps* the directory that they have in common: it returns the idle leases below it, the nearest first. A sweep is
 * about as much work as one recall. Nobody asks or waits for it, so a wrong guess costs only this mount. Cached
 * data is expensive to replace, so the amount that a sweep may discard starts small and doubles with each recall. */

struct sweep {
    struct entry *from, *top; /* a recalled inode, and the directory that is swept */
    uint64_t returns, skips;  /* how many more it may make */
    uint64_t bytes;           /* of data that it may still discard */
};

static void note_recall(struct cache *c, struct entry *e, struct sweep *sweep)
{
    uint64_t window = max_u64(SWEEP_NS, SWEEP_COMMITS * c->leases.commit_ns);
    uint64_t via = e->ino;
    struct entry *dir = e;
    for (unsigned up = 0; dir && up < SWEEP_DEPTH; up++, dir = cache__find(c, dir->parent)) {
        bool bursts = cache__burst(&dir->demand.recalls, c->now, window) >= SWEEP_RECALLS;
        if (bursts && dir->demand.recalled_via != via) *sweep = (struct sweep){.from = e, .top = dir};
        dir->demand.recalled_via = via;
        via = dir->ino;
    }
}

static bool is_in_use(const struct cache *c, const struct entry *e)
{
    if (e->level == KV_LEASE_EXCLUSIVE || e->latches || e->is_wanted) return true;
    return c->now - e->used < (list_empty(&e->children) ? SIBLING_IDLE_NS : SUBTREE_IDLE_NS);
}

static uint64_t data_cost(const struct cache *c, const struct entry *e)
{
    struct fs_attr attr;
    bool cached = cache__ranges_gap(&c->data, e->ino, 0, 1) || cache__pattern_find(&c->patterns, e->ino);
    return cached && fs_getattr(c->fs, e->ino, &attr) == 0 ? SWEEP_FILE_COST + attr.size : 0;
}

/* Parents can be out of date and form a cycle, so the children are out of the list while they are visited. */
static void sweep_below(struct cache *c, struct entry *dir, struct sweep *sweep, unsigned depth)
{
    struct list staying;
    list_init(&staying);
    while (depth < SWEEP_DEPTH && sweep->returns && sweep->skips && !list_empty(&dir->children)) {
        struct entry *e = container_of(list_pop_front(&dir->children), struct entry, sibling);
        uint64_t bytes = data_cost(c, e);
        bool keeps = is_in_use(c, e) || bytes > sweep->bytes;
        if (!keeps) sweep->bytes -= bytes;
        bool returns = !keeps && cache__has_lease(e);
        --*(returns ? &sweep->returns : &sweep->skips);
        if (returns) cache__release(c, e, KV_LEASE_NONE);
        if (!keeps) sweep_below(c, e, sweep, depth + 1);
        if (keeps || !list_empty(&e->children)) list_push_front(&staying, &e->sibling);
    }
    while (!list_empty(&staying)) list_push_front(&dir->children, list_pop_front(&staying));
}

static void run_sweep(struct cache *c, struct sweep *sweep)
{
    sweep->returns = min_u64(max_u64(c->leases.commit_ns / SWEEP_RETURN_NS, SWEEP_MIN), SWEEP_MAX);
    sweep->skips = SWEEP_SKIPS;
    sweep->bytes = SWEEP_FILE_COST << min_u64(sweep->top->demand.recalls.count, SWEEP_DOUBLINGS);
    for (struct entry *dir = sweep->from; dir != sweep->top; dir = cache__find(c, dir->parent))
        sweep_below(c, dir, sweep, 0);
    sweep_below(c, sweep->top, sweep, 0);
}

/* A directory that is merely cached keeps nothing, because its removal would need a second recall. */
static void keep_paths(struct cache *c, struct entry *e)
{
    if (c->now - e->used >= SUBTREE_IDLE_NS && !contention_is_recent(&e->demand.shared, c->now)) return;
    cache__protect_children(c, e);
    cache__keep_passage(c, e);
}

static void answer_recall(struct cache *c, const struct kv_lease_request *recall, struct sweep *sweep)
{
    struct entry *e = cache__find(c, recall->ino);
    if (e && e->path.passage && recall->level == KV_LEASE_NONE) {
        c->stats.recalls++;
        cache__release(c, e, KV_LEASE_NONE);
    }
    if (e && e->held == KV_LEASE_NAME && recall->level == KV_LEASE_NONE && cache__program_yields(c, e->ino))
        cache__release(c, e, KV_LEASE_NONE);
    /* The leader repeats a recall until the return has been applied. */
    if (!e || e->level <= recall->level) return;
    uint64_t cost = cache__stream_recall_ns(c);
    c->stats.recalls++;
    if (e->level == KV_LEASE_EXCLUSIVE) {
        contention_lost(&e->demand.exclusive, c->now, cost);
        /* One listing recalls many new files, which counts as one loss. */
        struct contention *new_files = cache__new_among(c, e);
        if (new_files && contention_may_ask(new_files, c->now)) contention_lost(new_files, c->now, cost);
        cache__share_unchanged(c, SIBLING_IDLE_NS);
    }
    if (recall->level == KV_LEASE_NAME) keep_paths(c, e);
    cache__release(c, e, recall->level);
    if (recall->level >= KV_LEASE_SHARED) return;
    cache__disturb(c, e);
    if (e->held > e->level) cache__tick_by(c, c->now + REPEAT_NS);
    /* An inode that keeps changing says nothing about its neighbours. */
    if (!contention_is_recent(&e->demand.shared, c->now)) note_recall(c, e, sweep);
    contention_lost(&e->demand.shared, c->now, cost);
}

void cache__recall(struct cache *c, struct reader *recalls)
{
    struct sweep sweep = {0};
    for (struct kv_lease_request recall; kv_lease_request_next(recalls, &recall);) answer_recall(c, &recall, &sweep);
    if (sweep.top) run_sweep(c, &sweep);
    cache__stream_flush(c);
}

/* ---- other returns ---- */

void cache__release_idle(struct cache *c)
{
    size_t queued = c->stream.records.n;
    cache__share_unchanged(c, EXCLUSIVE_IDLE_NS);
    list_for_each_safe(link, next, &c->leases.deferred)
    {
        struct entry *e = container_of(link, struct entry, aging);
        check(e->level < e->held);
        cache__invalidate(c, e);
        if (c->now - e->used >= PASSAGE_IDLE_NS) end_passage(c, e);
        if (needed_lease(c, e) < e->held) cache__release(c, e, KV_LEASE_NAME);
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
        end_passage(c, e);
        if (e->level != KV_LEASE_NONE) stop_relying(c, e);
        cache__scan_released(c, e);
        cache__hold(c, e, KV_LEASE_NONE);
        e->demand.withdrawn = e->demand.asking;
    }
    cache__programs_recheck(c);
}
