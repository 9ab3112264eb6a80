/* cache.c - the lifetime of the cache, its memory limit and its periodic work. */
#include "mount/cache/state.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "mount/cache/programs.h"

#define DATA_IDLE_NS   (30 * NS_PER_S)  /* Data is idle when no file has been used for this long. */
#define ENTRY_IDLE_NS  (300 * NS_PER_S) /* A lease is returned when its inode has not been used for this long. */
#define IDLE_CHECK_NS  (5 * NS_PER_S)
#define RETURN_NS      (20 * NS_PER_S)
#define STEP_ENTRIES   4096u /* bounds the pause for returning idle or surplus leases */
#define STEP_NS        (20 * NS_PER_MS)
#define PATTERN_SHARE  16u /* Access patterns take at most 1/16 of the limit. */
#define SNAPSHOT_SHARE 6u
#define SKIPS_MAX      16u            /* entries in use that one round of eviction passes over */
#define LENT_EXCESS    16u            /* Entries with lent names may exceed the limit on leases by 1/16. */
#define OVERSIZED_NS   (2 * NS_PER_S) /* the assumed cost of losing a listing that filled much of the cache */

#define NAME_BYTES_MAX 1024u /* the rows of one directory entry, in half-empty pages of the map */

static uint64_t metadata_bytes(const struct cache *c)
{
    return c->entries.bytes + omap_bytes(c->fs->map) + omap_bytes(c->current_names);
}

/* The margin is for the leases that are requested before others are returned. */
uint64_t cache__entries_max(const struct cache *c)
{
    return c->config.leases_max ? c->config.leases_max : c->leases.limit - c->leases.limit / 8;
}

bool cache__is_crowded(const struct cache *c)
{
    return c->entries.count > cache__entries_max(c) / 4 * 3 || metadata_bytes(c) > c->config.bytes / 8 * 3;
}

/* Returns the lease. A listing that filled much of the cache would soon be evicted again, so it is not requested for a
 * while. The result says whether that is the case. */
static bool shed(struct cache *c, struct entry *e)
{
    uint64_t before = metadata_bytes(c);
    cache__release(c, e, KV_LEASE_NONE);
    cache__listing_forget(c, e);
    bool oversized = metadata_bytes(c) + c->config.bytes / 4 < before;
    if (oversized) contention_lost(&e->demand.shared, c->now, OVERSIZED_NS);
    return oversized;
}

void cache__limit_listing(struct cache *c, struct entry *e)
{
    struct fs_attr attr;
    uint64_t quarter = c->config.bytes / 4;
    if ((e->level < KV_LEASE_SHARED && !e->listing) || metadata_bytes(c) <= 3 * quarter ||
        fs_getattr(c->fs, e->ino, &attr))
        return;
    if (S_ISDIR(attr.mode) && attr.size > quarter / NAME_BYTES_MAX) shed(c, e);
}

static struct entry *oldest(const struct cache *c) { return container_of(c->entries.lru.next, struct entry, lru); }

static bool is_overfull(const struct cache *c)
{
    uint64_t most = cache__entries_max(c);
    return c->entries.count > most + most / LENT_EXCESS || metadata_bytes(c) > c->config.bytes / 4 * 3;
}

/* Frees the entry. If it is still needed, it becomes the most recently used one and the result is false. */
static bool evict(struct cache *c, struct entry *e)
{
    bool in_use = e->latches || e->demand.asking || cache__dirty(c, e) || (!is_overfull(c) && cache__backs_names(c, e));
    in_use |= e->is_wanted && e->level != KV_LEASE_NONE && c->entries.count <= cache__entries_max(c);
    if (in_use) cache__limit_listing(c, e);
    if (in_use || shed(c, e) || e->held != KV_LEASE_NONE) {
        cache__entry(c, e->ino);
        return false;
    }
    check(e->level == KV_LEASE_NONE && !e->latches && !cache__dirty(c, e));
    cache__entry_free(&c->entries, e);
    return true;
}

/* Metadata may take half of the limit. Data gets whatever is left. */
void cache__trim(struct cache *c)
{
    uint64_t limit = c->config.bytes;
    for (unsigned n = 0, skips = 0; skips < SKIPS_MAX && c->entries.count; n++) {
        bool fits = metadata_bytes(c) <= limit / 2;
        if (fits && c->entries.count <= cache__entries_max(c)) break;
        if (fits && n >= STEP_ENTRIES) {
            cache__tick_by(c, c->now + STEP_NS);
            break;
        }
        struct entry *passed = cache__take_passed(c);
        skips += !evict(c, passed ? passed : oldest(c));
    }
    cache__patterns_trim(&c->patterns, limit / PATTERN_SHARE);
    uint64_t unsettled = 2 * c->stream.bytes + cache__rescue_bytes(c); /* The client has a copy of each chunk. */
    uint64_t taken =
        metadata_bytes(c) + c->patterns.bytes + c->charged + unsettled + cache__snapshots_bytes(c->snapshots);
    taken += loans_bytes(c->kernel.names);
    cache__ranges_trim(&c->data, limit - min_u64(limit, taken), c->now - min_u64(c->now, DATA_IDLE_NS));
    if (c->entries.count || c->data_used || cache__snapshots_bytes(c->snapshots))
        cache__tick_by(c, c->now + IDLE_CHECK_NS);
}

void cache_charge(struct cache *c, uint64_t bytes)
{
    c->charged = min_u64(bytes, c->config.bytes / CACHE_CHARGE_SHARE);
}

/* The hook walks the whole heap, and during a long load a few entries become idle at every tick. */
static void return_memory(struct cache *c)
{
    if (c->now < c->entries.shrink_at) return cache__tick_by(c, c->entries.shrink_at);
    c->entries.shrunk = false;
    c->entries.shrink_at = c->now + RETURN_NS;
    c->config.hooks.shrunk(c->config.hooks.arg);
}

static bool must_drop_data(const struct cache *c)
{
    const struct cache_hooks *hooks = &c->config.hooks;
    if (!c->data_used || c->now - c->data_used < DATA_IDLE_NS) return false;
    return c->now - c->data_used >= ENTRY_IDLE_NS || (hooks->lacks_memory && hooks->lacks_memory(hooks->arg));
}

static void shrink_if_idle(struct cache *c)
{
    bool shrunk = must_drop_data(c);
    if (shrunk) {
        cache__ranges_keep_small(&c->data, SMALL_FETCH);
        cache__patterns_trim(&c->patterns, 0);
        c->data_used = 0;
    }
    shrunk |= cache__snapshots_expire(c->snapshots, c->now);
    for (unsigned n = 0; c->entries.count && c->now - oldest(c)->used >= ENTRY_IDLE_NS; n++) {
        if (n == STEP_ENTRIES) {
            cache__tick_by(c, c->now + STEP_NS);
            return;
        }
        shrunk |= evict(c, oldest(c));
    }
    c->entries.shrunk |= shrunk;
    if (c->entries.shrunk) return_memory(c);
}

void cache__tick_by(struct cache *c, uint64_t at)
{
    if (at >= c->tick_at) return;
    c->tick_at = at;
    clock_arm(c->clock, &c->tick, at);
}

static void on_tick(struct timer *timer)
{
    struct cache *c = cache__enter(timer->arg);
    c->tick_at = UINT64_MAX;
    if (c->requests.timed) cache__wake(c);
    c->requests.timed = false;
    cache__programs_tick(c);
    cache__send_wanted(c);
    cache__release_idle(c);
    cache__kernel_tick(c);
    shrink_if_idle(c);
    cache__trim(c);
    cache__epoch_step(c);
}

struct cache *cache_new(struct clock *clock, struct kv_client *client, const struct cache_config *config)
{
    struct cache *c = xmalloc(sizeof *c);
    *c =
        (struct cache){.clock = clock, .client = client, .config = *config, .root = FS_ROOT_INO, .tick_at = UINT64_MAX};
    c->tick = (struct timer){.fire = on_tick, .arg = c};
    c->replica = kv_replica_new();
    c->fs = kv_replica_fs(c->replica);
    c->current_names = omap_new();
    cache__programs_init(c);
    c->snapshots = cache__snapshots_new(client, config->bytes / SNAPSHOT_SHARE);
    c->leases.limit = KV_LEASES_MAX;
    c->scans.reads = xcalloc(1, sizeof *c->scans.reads);
    list_init(&c->scans.passing);
    list_init(&c->scans.passed);
    list_init(&c->fetches);
    cache__acquisitions_init(c);
    list_init(&c->leases.exclusive);
    list_init(&c->leases.deferred);
    cache__kernel_init(c);
    cache__entries_init(&c->entries);
    cache__ranges_init(&c->data, config->blocks);
    cache__patterns_init(&c->patterns);
    cache__stream_init(c);
    cache__losses_init(c);
    cache__requests_init(c);
    return c;
}

void cache_set_root(struct cache *c, uint64_t ino) { c->root = ino; }

void cache_retire(struct cache *c)
{
    c->retired = true;
    cache__snapshots_clear(c->snapshots);
    if (c->epoch.state == EPOCH_OPENING) kv_cancel(c->client, &c->epoch.open);
    if (c->epoch.polling) kv_cancel(c->client, &c->epoch.poll);
    cache__programs_retire(c);
    c->epoch.state = EPOCH_NONE;
    cache__invalidate_all(cache__enter(c));
    cache__wake(c);
}

void cache_free(struct cache *c)
{
    c->freeing = true;
    cache_retire(c);
    cache__acquisitions_free(c);
    cache__stream_free(c);
    cache__requests_free(c);
    cache__losses_free(c);
    clock_disarm(c->clock, &c->tick);
    cache__ranges_free(&c->data);
    cache__patterns_free(&c->patterns);
    cache__entries_free(&c->entries);
    buf_free(&c->leases.tight);
    omap_free(c->current_names);
    if (c->volumes) omap_free(c->volumes);
    cache__programs_free(c);
    loans_free(c->kernel.names);
    free(c->kernel.searches);
    free(c->scans.reads);
    cache__snapshots_free(c->snapshots);
    kv_replica_free(c->replica);
    free(c);
}

struct cache_stats cache_stats(const struct cache *c)
{
    struct cache_stats stats = c->stats;
    stats.epoch = c->epoch.id;
    stats.bytes = c->config.bytes ? metadata_bytes(c) + c->patterns.bytes + c->charged + c->data.bytes : 0;
    stats.bytes += cache__snapshots_bytes(c->snapshots) + loans_bytes(c->kernel.names);
    stats.limit_bytes = c->config.bytes;
    stats.uncommitted_bytes = cache__rescue_bytes(c);
    if (c->stream.last_change > c->stream.committed) stats.uncommitted_bytes += c->stream.bytes + c->stream.records.n;
    return stats;
}
