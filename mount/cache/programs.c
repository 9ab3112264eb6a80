/* programs.c - see programs.h. */
#include "mount/cache/programs.h"

#include "mount/cache/state.h"

#define DELAY_NS (20 * NS_PER_MS) /* By then a script has been closed, and most other files have got their lease. */
#define RETRY_NS (1 * NS_PER_S)

struct program {
    uint64_t ino, starts;
    uint64_t ask_at;
    uint64_t asked_in; /* the lease epoch in which it has asked despite contention */
};

static struct program load(const struct cache *c, uint64_t ino)
{
    struct program p = {.ino = ino, .ask_at = c->now + DELAY_NS};
    struct slice value;
    if (omap_get(c->programs, ORDERED_KEY(ino), &value)) memcpy(&p, value.p, sizeof p);
    return p;
}

static void save(struct cache *c, const struct program *p)
{
    if (p->starts)
        omap_put(c->programs, ORDERED_KEY(p->ino), slice_of(p, sizeof *p));
    else
        omap_del(c->programs, ORDERED_KEY(p->ino));
}

bool cache__is_running(const struct cache *c, uint64_t ino) { return load(c, ino).starts; }

void cache_program_begins(struct cache *c, uint64_t ino)
{
    if (fs_tag_of(ino)) return; /* A file in a snapshot does not change. */
    struct program p = load(cache__enter(c), ino);
    p.starts++;
    save(c, &p);
    cache__tick_by(c, p.ask_at);
}

void cache_program_ends(struct cache *c, uint64_t ino)
{
    if (fs_tag_of(ino)) return;
    struct program p = load(cache__enter(c), ino);
    check(p.starts > 0);
    p.starts--;
    save(c, &p);
    struct entry *e = cache__find(c, ino);
    if (p.starts || c->retired || !e || e->held != KV_LEASE_NAME) return;
    cache__release(c, e, KV_LEASE_NONE);
    cache__stream_flush(c);
}

/* Returns when to look at the program again. A file that cannot be leased is requested ever more rarely. */
static uint64_t secure(struct cache *c, struct program p)
{
    const struct entry *known = cache__find(c, p.ino);
    if (c->now < p.ask_at) return p.ask_at;
    if (known && known->held != KV_LEASE_NONE) return UINT64_MAX;
    if (c->epoch.state == EPOCH_NONE) cache__epoch_step(c);
    if (c->epoch.state != EPOCH_ACTIVE || (known && known->demand.asking)) return c->now + DELAY_NS;
    struct entry *e = cache__entry(c, p.ino);
    if (p.asked_in != c->epoch.id) e->demand.shared = (struct contention){0};
    p.asked_in = c->epoch.id;
    save(c, &p);
    cache__ask(c, e, KV_LEASE_SHARED);
    return c->now + RETRY_NS;
}

void cache__programs_tick(struct cache *c)
{
    struct omap_iter it;
    for (struct program p = {0}; !c->retired && omap_seek(&it, c->programs, ORDERED_KEY(p.ino + 1));) {
        memcpy(&p, omap_iter_value(&it).p, sizeof p);
        cache__tick_by(c, secure(c, p));
    }
}
