/* actor.c - a simulated mount: the production cache and client, a model of the kernel's cache, and threads that make
 * calls and record the replies. */
#include "mount/cache/modes.h"
#include "sim/mounts/world.h"

#include <stdlib.h>

#include "sim/codec.h"

#define THINK_NS   (2 * NS_PER_MS)
#define SMALL_READ 100u /* Most files are smaller than KV_SMALL_READ. */
#define LOOK_CALLS 10u  /* A watcher makes about so many calls in a row. */
#define REST_NS    (3 * NS_PER_S)

/* ---- the kernel ---- */

static bool on_invalidate(void *arg, uint64_t ino)
{
    struct actor *a = arg;
    struct kernel_loan *loan = &a->loans[ino % LOANS_MAX];
    if (loan->attr.ino == ino) loan->attr_until = 0;
    return prng_chance(&a->world->rng, 95);
}

static void on_lost(void *arg, uint64_t ino) {}
static void on_shrunk(void *arg) {}

/* This kernel installs replies at once. tests/explore has the model with late replies. */
static struct loans_probe on_probe(void *arg, int32_t thread) { return (struct loans_probe){.idle = true}; }

static int32_t id_of(const struct thread *t) { return (int32_t)(t - t->actor->threads) + 1; }

static struct kernel_name *slot_for(struct actor *a, struct loans_name at) { return &a->names[sim__name_slot(at)]; }

static void borrow(struct thread *t, const struct kv_reply *reply)
{
    struct actor *a = t->actor;
    const struct kv_op *op = &t->call.op;
    const struct fs_attr *attr = reply->status >= 0 ? &reply->attr : NULL;
    uint64_t now = clock_now(sim__clock_of(a));
    if (attr)
        a->loans[attr->ino % LOANS_MAX] =
            (struct kernel_loan){*attr, cache_lend_attr(a->cache, attr) ? now + CACHE_KERNEL_NS : 0};
    if (op->code != KV_LOOKUP || (!attr && reply->status != -ENOENT) || slice_eq(op->name, slice_str(".."))) return;
    const struct loans_name at = {op->ino, op->name};
    *slot_for(a, at) =
        (struct kernel_name){at, attr ? attr->ino : 0, now + cache_lend_name(a->cache, at, attr, id_of(t))};
}

static enum loans_change_kind changed_names(const struct kv_op *op, struct loans_name names[2])
{
    names[0] = (struct loans_name){op->code == KV_LINK ? op->ino2 : op->ino, op->name};
    names[1] = (struct loans_name){op->ino2, op->name2};
    if (op->code == KV_RENAME) return op->flags & FS_RENAME_EXCHANGE ? LOANS_EXCHANGE : LOANS_RENAME;
    bool has_name = op->code == KV_CREATE || op->code == KV_MKNOD || op->code == KV_LINK || op->code == KV_UNLINK ||
                    op->code == KV_RMDIR;
    return has_name ? LOANS_ONE_NAME : LOANS_NO_CHANGE;
}

static void begin_request(struct thread *t)
{
    struct loans_name names[2];
    enum loans_change_kind kind = changed_names(&t->call.op, names);
    loans_receipt(cache_loans(t->actor->cache), id_of(t));
    t->change = loans_begin_change(cache_loans(t->actor->cache), kind, names);
}

static void end_change(struct thread *t, bool succeeded)
{
    struct loans_name names[2];
    unsigned count = loans_names_of(changed_names(&t->call.op, names));
    for (unsigned i = 0; succeeded && i < count; i++) slot_for(t->actor, names[i])->until = 0;
    if (t->change.kind) loans_end_change(cache_loans(t->actor->cache), t->change, succeeded ? id_of(t) : 0);
}

static bool kernel_answers(struct actor *a, const struct kv_op *op, struct event *event)
{
    uint64_t now = clock_now(sim__clock_of(a));
    const struct kernel_loan *loan = &a->loans[op->ino % LOANS_MAX];
    bool has_attr = op->ino == loan->attr.ino && now < loan->attr_until;
    if (op->code == KV_GETATTR && has_attr) {
        event->digest = sim__reply_digest(op->code, &(struct kv_reply){.attr = loan->attr});
        return true;
    }
    if (op->code != KV_LOOKUP) return false;
    const struct kernel_name *name = slot_for(a, (struct loans_name){op->ino, op->name});
    if (now >= name->until || name->at.dir != op->ino || !slice_eq(name->at.name, op->name)) return false;
    if (!has_attr && !loans_admit(cache_loans(a->cache), op->ino, loans_now(cache_loans(a->cache)))) return false;
    event->name_only = true;
    event->status = name->ino ? 0 : -ENOENT;
    event->digest = name->ino;
    return true;
}

/* ---- threads ---- */

static void schedule(struct thread *t)
{
    struct world *w = t->actor->world;
    bool rests = prng_chance(&w->rng, t->actor->config.bytes ? w->rest_percent : 10 * w->rest_percent);
    if (sim__is_watched(w)) rests = prng_below(&w->rng, sim__is_watcher(t->actor) ? LOOK_CALLS : 30 * LOOK_CALLS) == 0;
    struct clock *clock = sim__clock_of(t->actor);
    clock_arm(clock, &t->timer, clock_now(clock) + 1 + prng_below(&w->rng, rests ? REST_NS : THINK_NS));
}

static size_t count_entries(struct slice listing)
{
    struct reader in = reader_of(listing);
    struct slice name;
    size_t count = 0;
    for (struct fs_attr attr; kv_dirent_next(&in, &name, &attr);) count++;
    return count;
}

static void on_done(struct kv_call *call, const struct kv_reply *reply)
{
    struct thread *t = call->arg;
    struct actor *a = t->actor;
    struct event *event = &a->world->events[t->event];
    enum kv_code code = call->op.code;
    if (a->state == ACTOR_ENDING) return;
    struct cache_stats stats = cache_stats(a->cache);
    t->busy = false;
    event->returned = sim__tick(a->world);
    /* The entry of a change must have an earlier tick than its reply. */
    check(!call->seq || reply->status < 0 || reply->index < a->world->applied.n / sizeof(uint64_t));
    event->returned_ms = sim_ms(a->world->cluster);
    event->status = reply->status;
    sim__leave_directory(t, event);
    event->walks = cache_is_walk(&call->op);
    event->digest = code ? (event->walks ? sim__walk_digest : sim__reply_digest)(code, reply) : 0;
    a->world->sums->passage_hits += event->walks && !reply->index && cache_has_passage(a->cache, reply->attr.ino);
    event->session = call->session;
    event->seq = call->seq;
    event->ctime = reply->attr.ctime;
    event->off = reply->off;
    if (code == KV_READDIR && reply->status >= 0 && !reply->off) event->listed = count_entries(reply->data);
    a->world->sums->short_listings += event->listed > 0;
    event->created = reply->status >= 0 ? kv_created(&call->op, reply) : 0;
    event->from_cluster = reply->index && code != KV_LOOKUP;
    event->losses = stats.losses;
    event->epoch = stats.local_changes > a->local_changes ? stats.epoch : 0;
    a->local_changes = stats.local_changes;
    sim_say(a->world->cluster, "mount %u: call %zu, %s of %llu: status %d, inode %llu%s", a->life, t->event,
            code ? kv_code_name(code) : "sync", (unsigned long long)call->op.ino, reply->status,
            (unsigned long long)reply->attr.ino, reply->index ? "" : " (local)");
    const char *violation = sim__border_observe(a->world->border, &call->op, reply, event);
    if (violation) sim__reject(a->world, event, violation);
    if (event->epoch) memset(a->loans, 0, sizeof a->loans);
    end_change(t, reply->status >= 0);
    if (code == KV_LOOKUP || code == KV_GETATTR) borrow(t, reply);
    sim__learn(a, &call->op, reply);
    if (event->epoch) sim__after_local_change(a, code);
    schedule(t);
}

static struct event *record(struct thread *t)
{
    struct world *w = t->actor->world;
    array_reserve(w->events, w->nevents, w->capacity, KIB);
    t->event = w->nevents++;
    struct event *event = &w->events[t->event];
    *event = (struct event){.life = t->actor->life, .invoked = sim__tick(w), .invoked_ms = sim_ms(w->cluster)};
    event->is_spared = sim__border_spares(w->border, &t->call.op);
    if (t->call.op.code) kv_op_encode(&t->call.op, &event->op, NULL);
    return event;
}

static void add_cache_stats(const struct actor *a)
{
    struct sim_mount_sums *sums = a->world->sums;
    struct cache_stats stats = cache_stats(a->cache);
    sums->fetched_pages += stats.fetched_pages;
    sums->confirmed_pages += stats.confirmed_pages;
    sums->hits += stats.hits;
    sums->local_changes += stats.local_changes;
    sums->recalls += stats.recalls;
    sums->conflicts += stats.conflicts;
    sums->reported_losses += stats.losses;
}

static void start_cache(struct actor *a)
{
    a->cache = cache_new(sim__clock_of(a), a->client, &a->config);
    if (a->world->border) cache_follow_volumes(a->cache);
}

/* As in `mount --upgrade`, a new cache continues the session, and the kernel keeps what it has. */
static void try_upgrade(struct actor *a)
{
    if (!cache_prepare_pause(a->cache, cache_last_change(a->cache)) || !cache_pause(a->cache)) return;
    for (unsigned i = 0; i < a->world->nthreads; i++)
        if (a->threads[i].busy) return;
    add_cache_stats(a);
    cache_free(a->cache);
    start_cache(a);
    cache_unpause(a->cache);
    a->life = ++a->world->lives;
    a->local_changes = 0;
    a->state = ACTOR_RUNNING;
    a->world->sums->upgrades++;
}

static void use_kernel_or_send(struct thread *t)
{
    struct actor *a = t->actor;
    struct world *w = a->world;
    struct event *event = &w->events[t->event];
    t->busy = !kernel_answers(a, &t->call.op, event);
    if (!t->busy) {
        event->returned = sim__tick(w);
        event->losses = cache_stats(a->cache).losses;
        w->sums->kernel_hits++;
        schedule(t);
        return;
    }
    if (a->config.bytes) begin_request(t);
    if (w->faults && prng_below(&w->rng, 300) == 0) schedule(t);
    (t->call.op.code ? cache_call : cache_sync)(a->cache, &t->call);
}

static uint64_t directory_of(const struct kv_op *op)
{
    struct loans_name names[2];
    return changed_names(op, names) || op->code == KV_LOOKUP ? names[0].dir : 0;
}

static void on_turn(struct timer *timer)
{
    struct thread *t = timer->arg;
    struct actor *a = t->actor;
    struct world *w = a->world;
    if (t->busy) {
        w->sums->cancellations++;
        if (!cache_withdraw(a->cache, &t->call)) cache_cancel(a->cache, &t->call);
        return;
    }
    if (w->finishing) return;
    if (a->state == ACTOR_UPGRADING) try_upgrade(a);
    if (w->solo && a != w->actors && !w->solo_injured) {
        clock_arm(sim__clock_of(a), timer, clock_now(sim__clock_of(a)) + prng_below(&w->rng, REST_NS));
        return;
    }
    t->call = (struct kv_call){.op = sim__draw_op(a), .done = on_done, .arg = t};
    record(t);
    t->busy = true;
    sim__enter_directory(t, directory_of(&t->call.op), use_kernel_or_send);
}

/* ---- lifetime ---- */

void sim__actor_start(struct actor *a)
{
    struct world *w = a->world;
    struct sim_cluster *c = w->cluster;
    const char *addrs[SIM_SERVERS_MAX];
    for (unsigned i = 0; i < c->opt.n; i++) addrs[i] = c->servers[i].addr;
    struct kv_client_config config = {
        .addrs = addrs, .naddrs = c->opt.n, .name = "mount", .ttl_ms = w->ttl_ms, .seed = prng_u64(&w->rng)};
    config.compress = sim_compress;
    config.stage_bytes = config.seed % 2; /* Half of the mounts stage even the smallest writes. */
    if (a->config.writeback) config.mount_mode = KV_MOUNT | KV_MOUNT_WRITEBACK;
    if (!sim_alive(c->world, a->proc)) sim_start(c->world, a->proc);
    a->gate = sim__gate_new();
    a->life = ++w->lives;
    a->state = ACTOR_RUNNING;
    a->next.ino = 0;
    a->local_changes = a->top = a->scanned = 0;
    memset(a->loans, 0, sizeof a->loans);
    memset(a->names, 0, sizeof a->names);
    memset(a->dirs, 0, sizeof a->dirs);
    memset(a->files, 0, sizeof a->files);
    a->config.hooks = (struct cache_hooks){.arg = a,
                                           .invalidate = on_invalidate,
                                           .lost = on_lost,
                                           .shrunk = on_shrunk,
                                           .probe = on_probe,
                                           .expire = sim__expire};
    a->config.trace = &c->trace;
    a->client = kv_client_new(sim_net_door(c->net, a->proc), sim__clock_of(a), &config);
    if (prng_chance(&w->rng, 85)) kv_client_read_nearby(a->client, prng_chance(&w->rng, 70) ? 0 : SMALL_READ);
    start_cache(a);
    for (struct thread *t = a->threads; t < a->threads + w->nthreads; t++) {
        *t = (struct thread){.actor = a, .timer = {.fire = on_turn, .arg = t}};
        schedule(t);
    }
}

void sim__actor_kill(struct actor *a)
{
    struct sim_mount_sums *sums = a->world->sums;
    struct kv_read_stats reads = kv_client_read_stats(a->client);
    sums->local_bytes += reads.local_bytes;
    sums->follower_bytes += reads.follower_bytes;
    sums->fallbacks += reads.fallbacks;
    sums->staged_bytes += kv_client_stage_stats(a->client).staged_bytes;
    sums->stage_fallbacks += kv_client_stage_stats(a->client).fallbacks;
    add_cache_stats(a);
    a->state = ACTOR_ENDING;
    sim_kill(a->world->cluster->world, a->proc);
    cache_free(a->cache);
    kv_client_free(a->client);
    free(a->gate);
}
