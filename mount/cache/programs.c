/* programs.c - see programs.h. */
#include "mount/cache/programs.h"

#include <stdlib.h>

#include "base/scoped.h"
#include "kv/proto/programs.h"
#include "mount/cache/state.h"

#define DELAY_NS (20 * NS_PER_MS) /* By then a script has been closed, and most other files have got their lease. */
#define RETRY_NS (1 * NS_PER_S)

struct program {
    uint64_t ino, starts;
    uint64_t ask_at;
    uint64_t asked_in; /* the lease epoch in which it has asked despite contention */
    bool yields;       /* It keeps no lease before `ask_at`. */
};

struct cache_programs {
    struct omap *running; /* struct program, by inode */
    struct omap *written; /* the u64 number of writers, by inode */
    struct kv_call report;
    struct buf reported; /* the data of the last report */
    bool is_reporting;
};

static struct program load(const struct cache *c, uint64_t ino)
{
    struct program p = {.ino = ino, .ask_at = c->now + DELAY_NS};
    struct slice value;
    if (omap_get(c->programs->running, ORDERED_KEY(ino), &value)) memcpy(&p, value.p, sizeof p);
    return p;
}

static void save(struct cache *c, const struct program *p)
{
    if (p->starts)
        omap_put(c->programs->running, ORDERED_KEY(p->ino), slice_of(p, sizeof *p));
    else
        omap_del(c->programs->running, ORDERED_KEY(p->ino));
}

/* Replaces the program with the one that has the next inode number. */
static bool load_next(const struct cache *c, struct program *p)
{
    struct omap_iter it;
    if (!omap_seek(&it, c->programs->running, ORDERED_KEY(p->ino + 1))) return false;
    memcpy(p, omap_iter_value(&it).p, sizeof *p);
    return true;
}

/* ---- reports ---- */

static void report(struct cache *c, bool repeats);

static void on_reported(struct kv_call *call, const struct kv_reply *reply)
{
    struct cache *c = cache__enter(call->arg);
    c->programs->is_reporting = false;
    if (!c->retired) report(c, false);
}

static void report(struct cache *c, bool repeats)
{
    struct cache_programs *all = c->programs;
    SCOPED_BUF inos = {0};
    if (all->is_reporting || c->epoch.state != EPOCH_ACTIVE || kv_client_level(c->client) < LEVEL_0_15) return;
    for (struct program p = {0}; inos.n < KV_PROGRAMS_MAX * sizeof p.ino && load_next(c, &p);)
        if (c->now >= p.ask_at) put_u64(&inos, p.ino);
    if (slice_eq(buf_slice(&inos), buf_slice(&all->reported)) && !(repeats && inos.n)) return;
    buf_clear(&all->reported);
    put_bytes(&all->reported, buf_slice(&inos));
    all->is_reporting = true;
    all->report = (struct kv_call){.done = on_reported, .arg = c};
    all->report.op = (struct kv_op){.code = KV_LEASE_PROGRAMS, .off = c->epoch.id, .data = buf_slice(&all->reported)};
    kv_call(c->client, &all->report);
}

void cache__programs_report(struct cache *c) { report(c, true); }

/* ---- programs ---- */

bool cache__is_running(const struct cache *c, uint64_t ino)
{
    const struct program p = load(c, ino);
    return p.starts && !(p.yields && c->now < p.ask_at);
}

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
    if (p.starts || c->retired) return;
    report(c, false);
    struct entry *e = cache__find(c, ino);
    if (!e || e->held != KV_LEASE_NAME) return;
    cache__release(c, e, KV_LEASE_NONE);
    cache__stream_flush(c);
}

bool cache__program_yields(struct cache *c, uint64_t ino)
{
    const struct program p = {ino, load(c, ino).starts, .ask_at = c->now + RETRY_NS, .yields = true};
    save(c, &p);
    if (p.starts) cache__tick_by(c, p.ask_at);
    return p.starts > 0;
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
    if (p.yields || p.asked_in != c->epoch.id) e->demand.shared = (struct contention){0};
    p.asked_in = c->epoch.id;
    save(c, &p);
    cache__ask(c, e, KV_LEASE_SHARED);
    return c->now + RETRY_NS;
}

void cache__programs_tick(struct cache *c)
{
    for (struct program p = {0}; !c->retired && load_next(c, &p);) cache__tick_by(c, secure(c, p));
    report(c, false);
}

void cache__programs_recheck(struct cache *c)
{
    if (omap_count(c->programs->running)) cache__tick_by(c, 0);
}

/* ---- writers ---- */

static uint64_t count_writers(const struct cache *c, uint64_t ino)
{
    struct slice count;
    return omap_get(c->programs->written, ORDERED_KEY(ino), &count) ? load_u64(count.p) : 0;
}

static void set_writers(struct cache *c, uint64_t ino, uint64_t count)
{
    if (count)
        omap_put(c->programs->written, ORDERED_KEY(ino), slice_of(&count, sizeof count));
    else
        omap_del(c->programs->written, ORDERED_KEY(ino));
}

bool cache__is_being_written(const struct cache *c, uint64_t ino) { return count_writers(c, ino) > 0; }

void cache_writer_begins(struct cache *c, uint64_t ino) { set_writers(c, ino, count_writers(c, ino) + 1); }

void cache_writer_ends(struct cache *c, uint64_t ino)
{
    check(cache__is_being_written(c, ino));
    set_writers(c, ino, count_writers(c, ino) - 1);
}

/* ---- lifetime ---- */

void cache__programs_init(struct cache *c)
{
    c->programs = xmalloc(sizeof *c->programs);
    *c->programs = (struct cache_programs){.running = omap_new(), .written = omap_new()};
}

void cache__programs_retire(struct cache *c)
{
    if (c->programs->is_reporting) kv_cancel(c->client, &c->programs->report);
}

void cache__programs_free(struct cache *c)
{
    omap_free(c->programs->running);
    omap_free(c->programs->written);
    buf_free(&c->programs->reported);
    free(c->programs);
}
