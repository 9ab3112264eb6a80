/* run.c - sets up a run with mounts, injects their faults and checks progress. See mounts.h. */
#include "kv/proto/entry_sessions.h"
#include "sim/workload/assigner.h"
#include "sim/mounts/world.h"

#include <stdlib.h>

#define FIRST_PROC   (SIM_CLIENT_PROC + 24u)
#define CALLS        6000u
#define RUN_MS       60000u
#define PROGRESS_MS  60000u
#define FAULT_GAP_NS (8 * NS_PER_S)
#define OUTAGE_NS    (16 * NS_PER_S)
#define REVOKED_NS   (10 * NS_PER_S) /* An outage of this length costs a mount the leases that others need. */
#define EXPIRED_NS   (4 * NS_PER_S)  /* And this one costs it a session of SHORT_TTL_MS. */
#define SHORT_TTL_MS 2000u
#define SOLO_PERCENT 40u
#define DRIFT_PPM    50000

static void set_cut(struct actor *a, bool outgoing, bool incoming)
{
    struct sim_cluster *c = a->world->cluster;
    for (unsigned i = 0; i < c->opt.n; i++) {
        sim_cut(c->net, a->proc, i, outgoing);
        sim_cut(c->net, i, a->proc, incoming);
    }
}

static void recover(struct sim_event *event)
{
    struct actor *a = event->arg;
    sim_cancel(a->world->cluster->world, event);
    sim_pause(a->world->cluster->world, a->proc, false);
    set_cut(a, false, false);
    a->world->solo_injured = false;
}

/* A fault is most interesting while a mount has uncommitted changes. */
static struct actor *pick_victim(struct world *w)
{
    if (sim__is_watched(w) || sim__is_walked(w)) return &w->actors[prng_below(&w->rng, w->nactors)];
    for (struct actor *a = w->actors; a < w->actors + w->nactors; a++)
        if (cache_stats(a->cache).uncommitted_bytes && prng_chance(&w->rng, 50)) return a;
    return prng_chance(&w->rng, 2) ? &w->actors[prng_below(&w->rng, w->nactors)] : NULL;
}

static const char *injure(struct world *w, struct actor *a)
{
    bool must_be_silent = w->solo && prng_chance(&w->rng, 70);
    w->sums->injured_watchers += sim__is_watcher(a) && cache_stats(a->cache).leases;
    w->sums->injured_passers += cache_has_passage(a->cache, a->top);
    if (sim__is_walked(w) && a->config.bytes && prng_chance(&w->rng, 25)) {
        a->state = ACTOR_UPGRADING;
        return "is upgraded";
    }
    switch (must_be_silent ? 1 + 2 * prng_below(&w->rng, 2) : prng_below(&w->rng, 5)) {
    case 0:
        sim__actor_kill(a);
        sim__actor_start(a);
        w->sums->crashes++;
        return "replaces a crashed mount";
    case 1:
        sim_pause(w->cluster->world, a->proc, true);
        w->sums->pauses++;
        return "is paused";
    case 2:
        sim_reset(w->cluster->net, a->proc, a->proc);
        return "loses its connection";
    default:
        set_cut(a, prng_chance(&w->rng, 70), true);
        w->sums->partitions++;
        return "is cut off";
    }
}

/* Contention makes write-back rare, so some runs aim long outages at a mount that works alone. An outage
 * starts just after a local change, or interrupts the recovery from the previous one. */
static void injure_solo(struct world *w)
{
    struct sim_world *world = w->cluster->world;
    struct actor *a = w->actors;
    uint32_t change_percent = prng_chance(&w->rng, 50) ? 0 : 60;
    uint64_t outage = (w->ttl_ms == SHORT_TTL_MS ? EXPIRED_NS : REVOKED_NS) + prng_below(&w->rng, EXPIRED_NS);
    if (w->solo_injured || !cache_stats(a->cache).uncommitted_bytes) return;
    for (unsigned i = 1; i < w->nactors; i++) w->actors[i].change_percent = change_percent;
    const char *what = injure(w, a);
    sim_say(w->cluster, "mount %u %s", a->life, what);
    w->solo_injured = true;
    sim_at(world, &a->recovery, sim_now(world) + outage);
    if (prng_chance(&w->rng, 30))
        sim_at(world, &w->fault, sim_now(world) + outage + prng_below(&w->rng, 5 * NS_PER_MS));
}

void sim__after_local_change(struct actor *a, enum kv_code code)
{
    struct world *w = a->world;
    if (!w->solo || w->finishing || a != w->actors || !prng_chance(&w->rng, code == KV_WRITE ? 30 : 3)) return;
    sim_at(w->cluster->world, &w->fault, sim_now(w->cluster->world) + prng_below(&w->rng, NS_PER_MS / 4));
}

static void on_fault(struct sim_event *event)
{
    struct world *w = event->arg;
    struct sim_world *world = w->cluster->world;
    if (w->solo) {
        injure_solo(w);
        return;
    }
    struct actor *a = pick_victim(w);
    sim_at(world, event, sim_now(world) + prng_below(&w->rng, a ? FAULT_GAP_NS : 20 * NS_PER_MS));
    if (!a) return;
    const char *what = injure(w, a);
    sim_say(w->cluster, "mount %u %s", a->life, what);
    sim_at(world, &a->recovery, sim_now(world) + prng_below(&w->rng, OUTAGE_NS));
}

/* The others change little, so that the first mount gets exclusive leases beside their passages. */
static void choose_walker(struct actor *a)
{
    struct world *w = a->world;
    a->config.writeback |= a == w->actors;
    a->change_percent = a == w->actors ? 50 : a->change_percent / 4;
}

static void add_actor(struct world *w, bool caches)
{
    struct actor *a = &w->actors[w->nactors];
    *a = (struct actor){.world = w, .proc = FIRST_PROC + w->nactors++, .recovery = {.run = recover, .arg = a}};
    if (caches) a->config.bytes = prng_chance(&w->rng, 20) ? 24 * KIB : 4 * MIB;
    if (sim__is_tiny(w)) a->config.page_entries = (uint32_t)prng_between(&w->rng, 2, 3);
    if (sim__is_tiny(w) && prng_chance(&w->rng, 40)) a->config.leases_max = (uint32_t)prng_between(&w->rng, 4, 16);
    a->config.writeback = caches && prng_chance(&w->rng, 60);
    a->change_percent = prng_chance(&w->rng, 25) ? 0 : (uint32_t)prng_between(&w->rng, 5, 60);
    if (sim__is_watcher(a)) a->change_percent = 0;
    if ((w->solo || sim__is_watched(w)) && a == w->actors) {
        a->config.writeback = true;
        a->change_percent = 70;
    }
    if (sim__is_walked(w)) choose_walker(a);
    if (w->border) a->config.writeback = false;
    if (prng_chance(&w->rng, 60))
        sim_share_machine(w->cluster->net, a->proc, (unsigned)prng_below(&w->rng, w->cluster->opt.n));
    sim_drift(w->cluster->world, a->proc, (int32_t)prng_below(&w->rng, DRIFT_PPM) - DRIFT_PPM / 2);
    sim__actor_start(a);
}

static void populate(struct world *w)
{
    prng_seed(&w->rng, ~w->cluster->opt.seed);
    w->nthreads = (unsigned)prng_between(&w->rng, 1, THREADS_MAX);
    w->names = (unsigned)prng_between(&w->rng, sim__is_tiny(w) ? 6 : 2, 8);
    w->known = (unsigned)prng_between(&w->rng, 1, KNOWN_MAX);
    w->rest_percent = (uint32_t)prng_between(&w->rng, 1, 3);
    w->solo = w->faults && !sim__is_watched(w) && !sim__is_walked(w) && prng_chance(&w->rng, SOLO_PERCENT);
    w->ttl_ms = prng_chance(&w->rng, w->solo ? 60 : 25) ? SHORT_TTL_MS : 60000;
    for (uint64_t n = prng_between(&w->rng, 2, ACTORS_MAX - 1); n > 0; n--) add_actor(w, true);
    if (prng_chance(&w->rng, 70) || w->top == TOP_ENTRIES) add_actor(w, false);
    w->fault = (struct sim_event){.run = on_fault, .arg = w};
    if (w->faults) sim_at(w->cluster->world, &w->fault, prng_below(&w->rng, FAULT_GAP_NS));
}

/* Sessions need time to expire. */
static bool has_enough(void *arg)
{
    const struct world *w = arg;
    return w->nevents >= CALLS && (w->top != TOP_ENTRIES || sim_ms(w->cluster) > 3 * KV_ENTRY_TTL_MIN_NS / NS_PER_MS);
}

static bool is_quiet(void *arg)
{
    const struct world *w = arg;
    for (const struct actor *a = w->actors; a < w->actors + w->nactors; a++) {
        struct cache_stats stats = cache_stats(a->cache);
        if (stats.uncommitted_bytes || stats.exclusive_leases) return false;
        for (unsigned i = 0; i < w->nthreads; i++)
            if (a->threads[i].busy) return false;
    }
    return true;
}

static void check_progress(struct world *w)
{
    sim_cancel(w->cluster->world, &w->fault);
    for (unsigned i = 0; i < w->nactors; i++) recover(&w->actors[i].recovery);
    w->finishing = true;
    if (!sim_wait(w->cluster, is_quiet, w, PROGRESS_MS))
        sim_fail(w->cluster, "no progress: a mount still has calls or exclusive leases %u ms after the last fault",
                 PROGRESS_MS);
}

static void world_free(struct world *w)
{
    for (unsigned i = 0; i < w->nactors; i++) sim__actor_kill(&w->actors[i]);
    sim__border_free(w->border);
    for (size_t i = 0; i < w->nevents; i++) buf_free(&w->events[i].op);
    free(w->events);
    buf_free(&w->applied);
    buf_free(&w->data);
    buf_free(&w->key);
    buf_free(&w->txn);
}

void sim_mounts_run(const struct sim_swarm *swarm, struct sim_sums *sums, struct sim_mount_sums *mount_sums)
{
    const struct sim_load_options background = {.clients = 2,
                                                .width = 6,
                                                .think_ms = 400,
                                                .read_percent = 30,
                                                .ttl_ms = swarm->load.ttl_ms,
                                                .snapshots = swarm->load.snapshots};
    struct sim_options options = swarm->cluster;
    /* Checking bands against the disks is slow, so fewer of these runs have them. */
    if (options.seed % 5 != 3) options.copies = options.witness = options.placement.copies = options.placement.min = 0;
    /* A node's share of the smallest disk must hold twice the credit of all write-back mounts, or it counts as full. */
    options.disk.capacity *= 4;
    /* Leases need clocks of bounded drift, which the nemesis provides only where reads use the leader's lease. */
    options.defrag = KV_DEFRAG_EAGER;
    if (swarm->faults & SIM_FAULT(DRIFT)) options.node.lease_reads = true;
    const bool is_earlier = options.seed >= SIM_FEATURE_SEEDS && options.seed % SIM_EARLIER_LEVEL_EVERY == 0;
    options.node.level = is_earlier ? LEVEL_FLOOR : LEVEL_NEWEST;
    struct world w = {.cluster = sim_cluster_new(&options), .sums = mount_sums, .faults = swarm->faults != 0};
    if (swarm->load.volumes) w.top = options.seed >= SIM_ENTRY_SEEDS ? TOP_ENTRIES : TOP_VOLUME;
    struct sim_assigner assigner;
    sim_start_all(w.cluster);
    sim_assigner_start(&assigner, w.cluster);
    struct sim_load *load = sim_load_new(w.cluster, &background);
    if (options.seed >= SIM_BORDER_SEEDS && !is_earlier && !sim__is_watched(&w) && !sim__is_walked(&w)) {
        w.top = TOP_VOLUME;
        w.border = sim__border_new(&w, FIRST_PROC + ACTORS_MAX);
    }
    populate(&w);
    sim_sleep(w.cluster, swarm->quiet_ms);
    struct sim_nemesis *nemesis = sim_nemesis_new(w.cluster, load, swarm->faults, (w.solo ? 32 : 4) * swarm->pause_ms);
    sim_wait(w.cluster, has_enough, &w, RUN_MS);
    sim_nemesis_stop(nemesis);
    sim_assigner_stop(&assigner);
    check_progress(&w);
    sim_swarm_heal(w.cluster, load);
    sim__check_mounts(&w);
    mount_sums->calls += w.nevents;
    sim_sums_add(w.cluster, load, nemesis, sums);
    world_free(&w);
    sim_nemesis_free(nemesis);
    sim_load_free(load);
    sim_cluster_free(w.cluster);
}
