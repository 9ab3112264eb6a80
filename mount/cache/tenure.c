/* tenure.c - see tenure.h. */
#include "mount/cache/tenure.h"

#include "mount/cache/state.h"

bool cache_leases_are_valid(struct cache *c) { return cache__valid_at(c, cache__enter(c)->now); }

static const struct entry *find_leased(struct cache *c, uint64_t ino)
{
    const struct entry *e = cache__find(c, ino);
    return e && e->level >= KV_LEASE_ATTR && cache_leases_are_valid(c) ? e : NULL;
}

uint64_t cache_tenure(struct cache *c, uint64_t ino)
{
    const struct entry *e = find_leased(c, ino);
    return e ? e->tenure : 0;
}

bool cache_leased_attr(struct cache *c, uint64_t ino, struct fs_attr *attr)
{
    const struct entry *e = find_leased(c, ino);
    return e && !e->latches && fs_getattr(c->fs, ino, attr) == 0;
}

bool cache_owns_end(struct cache *c, uint64_t ino, uint64_t off)
{
    struct fs_attr attr;
    return cache_leased_attr(c, ino, &attr) && attr.size == off && cache__find(c, ino)->level == KV_LEASE_EXCLUSIVE;
}

/* The tick sends the request, so that those for many files share a commit. */
bool cache_want_lease(struct cache *c, uint64_t ino)
{
    if (c->paused || c->retired) return false;
    struct entry *e = cache__entry(cache__enter(c), ino);
    e->is_wanted = true;
    if (c->epoch.state == EPOCH_NONE) cache__epoch_step(c);
    if (c->epoch.state != EPOCH_ACTIVE) return c->epoch.state != EPOCH_NONE;
    if (e->held < KV_LEASE_ATTR && cache__ask(c, e, KV_LEASE_SHARED)) cache__tick_by(c, 0);
    return e->level == KV_LEASE_NONE ? e->demand.asking : !cache__valid_at(c, c->now);
}

void cache_unwant_lease(struct cache *c, uint64_t ino)
{
    struct entry *e = cache__find(c, ino);
    if (e) e->is_wanted = false;
    cache_delay_return(c, ino, false);
}

void cache_delay_return(struct cache *c, uint64_t ino, bool delays)
{
    struct entry *e = cache__find(c, ino);
    check(!delays || (e && e->level >= KV_LEASE_ATTR));
    if (!e) return;
    if (e->delays_return && e->level < e->held) cache__tick_by(c, 0);
    e->delays_return = delays;
}
