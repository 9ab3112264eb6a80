/* kernel.c - decides which attributes and names the kernel may cache.
 *
 * Attributes are taken back with a notification, and loans.h takes back names. A kernel timeout starts only when the
 * calling process runs again, hence the margin. */
#include "mount/cache/state.h"

#include <sys/stat.h>

#define LOAN_NS        (CACHE_KERNEL_NS + 900 * NS_PER_MS)
#define BUSY_LOOKUPS   64u
#define QUIET_NS       NS_PER_S
#define SETTLED_NS     (30 * NS_PER_S)
#define SEARCH_LOOKUPS 8u  /* So many absent names within CACHE_KERNEL_NS mark a directory of a search path. */
#define NAMES_SHARE    16u /* of the memory limit */

/* ---- names ---- */

static struct loans *names_now(struct cache *c)
{
    loans_advance(c->kernel.names, c->now);
    return c->kernel.names;
}

struct loans *cache_loans(struct cache *c)
{
    cache__enter(c);
    cache__tick_by(c, c->now + LOANS_TICK_NS);
    return names_now(c);
}

void cache__kernel_tick(struct cache *c)
{
    loans_tick(names_now(c));
    if (loans_bytes(c->kernel.names)) cache__tick_by(c, c->now + LOANS_TICK_NS);
}

void cache__recall_names(struct cache *c, uint64_t ino)
{
    loans_recall(names_now(c), ino);
    loans_recall_inode(c->kernel.names, ino);
}

void cache__recall_entries(struct cache *c, uint64_t dir) { loans_recall(names_now(c), dir); }

bool cache__backs_names(struct cache *c, const struct entry *e)
{
    return cache__has_lease(e) && loans_need_lease(names_now(c), e->ino);
}

void cache__disturb(const struct cache *c, struct entry *e)
{
    e->loan.quiet_at = c->now + QUIET_NS;
    e->loan.absent = (struct burst){0};
}

static struct entry *leased(const struct cache *c, uint64_t ino)
{
    struct entry *e = cache__valid_at(c, c->now) ? cache__find(c, ino) : NULL;
    return e && e->level >= KV_LEASE_ATTR ? e : NULL;
}

static bool is_passable(const struct cache *c, uint64_t ino)
{
    return cache__valid_at(c, c->now) && cache_has_passage(c, ino);
}

/* Where other clients are at work, they tend to move the directories that have just come into use. That makes a lent
 * name stale, and a call that holds its directory's lock may wait for the timeout. Many lookups outweigh that risk. */
static bool is_established(const struct cache *c, const struct entry *e)
{
    return c->now - e->path.since >= QUIET_NS || e->path.lookups >= BUSY_LOOKUPS;
}

static bool protects_owner(const struct cache *c, uint64_t ino)
{
    return is_passable(c, ino) ? is_established(c, cache__find(c, ino)) : leased(c, ino) != NULL;
}

/* A passage lends only the names of subdirectories, whose own leases protect them. Each recall of one would stop the
 * mount's own changes there, unless it recognizes their permission checks (loans.h). */
static struct entry *lender_of(const struct cache *c, struct loans_name at, const struct fs_attr *attr)
{
    if (at.dir != c->kernel.lendable_dir) return NULL;
    if (!is_passable(c, at.dir)) return leased(c, at.dir);
    struct entry *dir = cache__find(c, at.dir);
    if (cache__is_changed_here(c, dir)) return NULL;
    const struct entry *child = attr && S_ISDIR(attr->mode) ? cache__find_named(c, at.dir, at.name) : NULL;
    return child && child->ino == attr->ino && is_established(c, child) ? dir : NULL;
}

static bool is_searched(const struct cache *c, struct entry *dir)
{
    struct burst *absent = &dir->loan.absent;
    return absent->count >= SEARCH_LOOKUPS || cache__burst(absent, c->now, CACHE_KERNEL_NS) >= SEARCH_LOOKUPS;
}

/* A writer that holds the directory's lock may have to wait until the names time out. Programs such as make search the
 * directories that they write to, and must not wait for long loans at every step. */
static bool is_settled(const struct cache *c, const struct entry *dir)
{
    return !dir->loan.quiet_at || c->now >= dir->loan.quiet_at + SETTLED_NS;
}

/* Subdirectories are on the path of many calls, so they are lent even while their parent changes. A present name would
 * gain nothing from a long loan, because its attributes time out. */
uint64_t cache_lend_name(struct cache *c, struct loans_name at, const struct fs_attr *attr, int32_t thread)
{
    struct entry *found = attr && S_ISDIR(attr->mode) ? cache__find(c, attr->ino) : NULL;
    if (found) found->path.lookups += found->path.lookups < BUSY_LOOKUPS;
    struct entry *dir = lender_of(c, at, attr);
    struct loans_offer offer = {
        .at = at, .thread = thread, .subdirectory = attr && S_ISDIR(attr->mode) ? attr->ino : 0};
    if (!dir || (!offer.subdirectory && c->now < dir->loan.quiet_at)) return 0;
    if (attr && !protects_owner(c, attr->ino)) return 0;
    if (!attr && !cache__searches_note(c->kernel.searches, at, c->now)) return 0;
    offer.ino = attr ? attr->ino : 0;
    offer.absent = !attr;
    offer.is_long = offer.absent && is_settled(c, dir) && is_searched(c, dir);
    cache__tick_by(c, c->now + LOANS_TICK_NS);
    return loans_lend(names_now(c), &offer);
}

static bool is_leased(void *cache, uint64_t dir)
{
    const struct cache *c = cache;
    const struct entry *e = cache__valid_at(c, c->now) ? cache__find(c, dir) : NULL;
    return e && (e->level >= KV_LEASE_ATTR || (e->demand.asking && !e->demand.withdrawn));
}

bool cache_is_leased(struct cache *c, uint64_t ino) { return is_leased(cache__enter(c), ino); }

static bool backs_loans(void *cache, uint64_t dir) { return is_leased(cache, dir) || is_passable(cache, dir); }

static bool has_inode(void *cache, uint64_t ino)
{
    const struct cache *c = cache;
    return c->config.hooks.invalidate(c->config.hooks.arg, ino);
}

static void close_gate(void *cache, uint64_t dir)
{
    struct entry *e = cache__find(cache, dir);
    if (e) cache__invalidate(cache, e);
}

static struct loans_probe probe(void *cache, int32_t thread)
{
    const struct cache *c = cache;
    return c->config.hooks.probe(c->config.hooks.arg, thread);
}

static bool expire(void *cache, uint64_t dir, struct slice names, uint64_t ticket)
{
    const struct cache *c = cache;
    return c->config.hooks.expire(c->config.hooks.arg, dir, names, ticket);
}

void cache__kernel_init(struct cache *c)
{
    struct loans_hooks hooks = {.arg = c,
                                .is_leased = backs_loans,
                                .has_inode = has_inode,
                                .invalidate = close_gate,
                                .probe = probe,
                                .expire = expire};
    c->kernel.names = loans_new(hooks, c->config.loans_summary, c->config.bytes / NAMES_SHARE);
    c->kernel.searches = cache__searches_new();
    list_init(&c->kernel.lent);
}

/* ---- attributes ---- */

static struct entry *lendable(struct cache *c, const struct fs_attr *attr)
{
    if (attr->ino != c->kernel.lendable || !cache__valid_at(c, c->now + CACHE_KERNEL_NS)) return NULL;
    struct entry *e = cache__find(c, attr->ino);
    return e && e->level >= KV_LEASE_ATTR && !e->latches ? e : NULL;
}

bool cache_lend_attr(struct cache *c, const struct fs_attr *attr)
{
    struct entry *e = lendable(c, attr);
    /* A write clears set-id bits, and the kernel does not expect a write to change the mode. */
    if (!e || (S_ISREG(attr->mode) && attr->mode & (S_ISUID | S_ISGID))) return false;
    if (S_ISDIR(attr->mode) && !loans_are_sound(names_now(c), e->ino)) return false;
    /* The mount does not see the paths that the kernel resolves by itself, but only that it renews the loan. */
    if (S_ISDIR(attr->mode) && c->now < e->loan.attr_until)
        cache__note_saved(e, KV_LEASE_SHARED, 2 * CONTENTION_RECALL);
    e->loan.attr_until = c->now + LOAN_NS;
    list_remove(&e->loan.link);
    list_push_back(&c->kernel.lent, &e->loan.link);
    c->kernel.lending = true;
    return true;
}

uint64_t cache_vouched_ns(struct cache *c, uint64_t ino)
{
    uint64_t until = cache__snapshots_vouched(c->snapshots, ino);
    return until - min_u64(until, cache__enter(c)->now);
}

void cache__invalidate(struct cache *c, struct entry *e)
{
    if (!e->loan.attr_until) return;
    list_remove(&e->loan.link);
    if (c->now >= e->loan.attr_until || c->config.hooks.invalidate(c->config.hooks.arg, e->ino)) e->loan.attr_until = 0;
    c->kernel.clear_at = max_u64(c->kernel.clear_at, e->loan.attr_until);
}

void cache__invalidate_all(struct cache *c)
{
    while (!list_empty(&c->kernel.lent))
        cache__invalidate(c, container_of(c->kernel.lent.next, struct entry, loan.link));
}

enum kv_lease cache__kernel_needs(const struct cache *c, const struct entry *e)
{
    return e->delays_return || c->now < e->loan.attr_until ? KV_LEASE_ATTR : KV_LEASE_NONE;
}

/* ---- replies ---- */

void cache__deliver(struct cache *c, struct kv_call *call, const struct kv_reply *reply)
{
    c->kernel.lendable = kv_is_change(call->op.code) ? 0 : reply->attr.ino;
    c->kernel.lendable_dir = call->op.code == KV_LOOKUP ? call->op.ino : 0;
    call->done(call, reply);
    cache_replied(c);
}

bool cache_peek(struct cache *c, struct loans_name at, struct fs_attr *attr)
{
    struct kv_reply reply;
    const struct kv_op op = {.code = KV_LOOKUP, .ino = at.dir, .name = at.name};
    const struct entry *dir = leased(cache__enter(c), at.dir);
    if (!dir || c->now < dir->loan.quiet_at) return false;
    if (cache__try_local(c, &op, true, &reply) != VERDICT_DONE || reply.status < 0) return false;
    c->stats.hits++;
    c->kernel.lendable = reply.attr.ino;
    c->kernel.lendable_dir = at.dir;
    *attr = reply.attr;
    return true;
}

void cache_replied(struct cache *c)
{
    c->kernel.lendable = c->kernel.lendable_dir = 0;
    if (!c->kernel.lending) return;
    c->kernel.lending = false;
    /* The process may have been paused between checking the lease and replying. */
    if (!cache__valid_at(c, clock_now(c->clock))) cache__invalidate_all(c);
}
