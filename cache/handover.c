/* handover.c - empties the cache so that another process can continue its session. Only the record of losses is passed
 * on. The successor's first epoch voids the leases that the cluster still lists. */
#include "cache/state.h"

uint64_t cache_last_change(const struct cache *c) { return c->stream.last_change; }

static bool is_settled(const struct cache *c, uint64_t change)
{
    return c->stream.committed >= change && list_empty(&c->losses.rescues) && c->now >= c->kernel.clear_at;
}

bool cache_prepare_pause(struct cache *c, uint64_t change)
{
    cache__enter(c)->kernel.names_after = UINT64_MAX;
    return is_settled(c, change);
}

bool cache_pause(struct cache *c)
{
    cache__enter(c)->paused = true;
    cache__epoch_close(c);
    return c->epoch.state == EPOCH_NONE && is_settled(c, c->stream.last_change);
}

void cache_unpause(struct cache *c)
{
    cache__enter(c)->paused = false;
    c->kernel.names_after = 0;
    if (c->config.bytes) cache__epoch_step(c);
}

static void save_inodes(const struct omap *inodes, struct buf *out)
{
    struct omap_iter it;
    put_u64(out, omap_count(inodes));
    for (omap_seek(&it, inodes, slice_str("")); it.valid; omap_next(&it)) put_bytes(out, omap_iter_key(&it));
}

static void load_inodes(struct omap *inodes, struct reader *in)
{
    for (uint64_t n = get_u64(in); n > 0 && !in->bad; n--) {
        uint64_t ino = get_u64(in);
        omap_put(inodes, slice_of(&ino, sizeof ino), (struct slice){0});
    }
}

void cache_save_losses(const struct cache *c, struct buf *out)
{
    put_u8(out, c->losses.unreported);
    save_inodes(c->losses.unsynced, out);
    save_inodes(c->losses.damaged, out);
}

void cache_load_losses(struct cache *c, struct reader *in)
{
    c->losses.unreported = get_u8(in);
    load_inodes(c->losses.unsynced, in);
    load_inodes(c->losses.damaged, in);
}
