/* cluster.c - servers come and go.
 *
 * A death happens between two events, or between two calls of the doors within one: the process's timers and
 * connections end first, then its disk decides what stays of the writes under way (it reads the dying process's memory
 * for that). What the process still does until the event is over reaches neither disk nor network; then its memory is
 * freed. A start is the production's: recovery from that disk, listening, dialling.
 *
 * Failures: a server that cannot start, that says of itself that it cannot go on, or that finds damage where nothing
 * but power cuts happened, fails the run - unless its disk was told to misbehave (may_end, suspect). */
#include "sim/cluster.h"

#include <stdio.h>
#include <stdlib.h>

#include "kv/server/server.h"
#include "raft/node/node_priv.h"
#include "sim/box.h"
#include "sim/check/check_bands.h"
#include "sim/check/check_log.h"
#include "sim/codec.h"
#include "sim/hot.h"
#include "sim/stores.h"
#include "sim/story.h"

#define BAND_BYTES (64u * KIB)

/* ---- what servers say ---- */

/* Lines begin with the number of whoever speaks; here the server is named anyway. */
static void server_line(void *arg, enum trace_level level, const char *text)
{
    struct sim_server *s = arg;
    char line[240];
    const char *rest = strncmp(text, "node ", 5) && strncmp(text, "raft ", 5) ? NULL : strstr(text, ": ");
    if (rest && sim_story_tells(rest + 2)) return;
    snprintf(line, sizeof line, "server %u%s: %s", s->at + 1, level >= TRACE_WARN ? " !" : "", rest ? rest + 2 : text);
    sim_report_line(line);
}

static void cluster_line(void *arg, enum trace_level level, const char *text) { sim_report_line(text); }

/* What waits for the disk when its node is freed is left behind: a node is freed when its process ends. */
const char *__lsan_default_suppressions(void);
const char *__lsan_default_suppressions(void)
{
    return "leak:snap_pump\nleak:node__send\nleak:pull_more\nleak:range_push\nleak:node_payload\n";
}

/* ---- options ---- */

void sim_options_default(struct sim_options *opt, uint64_t seed)
{
    *opt = (struct sim_options){.seed = seed, .n = 3};
    opt->disk = (struct sim_disk_config){
        .op_ns_min = 20 * NS_PER_US, .op_ns_max = 200 * NS_PER_US, .mib_ns = 500 * NS_PER_US, .wait_percent = 30};
    opt->node.lease_reads = true;
    opt->node.checkpoint_bytes = 256 * KIB;
    opt->node.log.segment_bytes = 128 * KIB;
    opt->node.log.spare_segments = 1;
    opt->node.log.cache_bytes = 256 * KIB;
    opt->node.log.trail_bytes = 64 * KIB;
}

/* ---- the way to the disk ---- */

static struct sim_gate *gate_of(struct disk *d) { return container_of(d, struct sim_gate, door); }

static void stop_effects(struct sim_server *s, enum sim_death how)
{
    sim_say(s->cluster, "server %u %s", s->at + 1, how == SIM_KILLED ? "is killed" : "loses power");
    if (how == SIM_KILLED) {
        sim_kill(s->cluster->world, s->at);
        sim_disk_kill(s->disk);
    } else {
        sim_power_off(s->cluster->world, s->at);
        sim_disk_crash(s->disk);
    }
    sim_stores_end(s->stores, how == SIM_POWER_CUT);
    s->gate.shut = true;
}

/* The server is about to do something to the world. */
static void door_call(struct sim_server *s)
{
    if (!s->crash_in || --s->crash_in || s->gate.shut) return;
    stop_effects(s, s->crash_how);
    s->cluster->crashes_inside++;
    sim_at(s->cluster->world, &s->ending, sim_now(s->cluster->world));
}

static void on_sending(void *arg, unsigned proc)
{
    struct sim_cluster *c = arg;
    if (proc < c->opt.n) door_call(&c->servers[proc]);
}

static void gate_submit(struct disk *d, struct disk_io *io)
{
    struct sim_gate *g = gate_of(d);
    door_call(container_of(g, struct sim_server, gate));
    if (!g->shut) disk_submit(g->disk, io);
}

static bool store_call(void *server)
{
    struct sim_server *s = server;
    door_call(s);
    return !s->gate.shut;
}

static int64_t gate_try_read(struct disk *d, const char *name, uint64_t off, void *p, uint32_t n)
{
    return gate_of(d)->shut ? -EAGAIN : disk_try_read(gate_of(d)->disk, name, off, p, n);
}

static int gate_list(struct disk *d, void (*each)(void *arg, const char *name, uint64_t size), void *arg)
{
    return disk_list(gate_of(d)->disk, each, arg);
}

static int64_t gate_load(struct disk *d, const char *name, uint64_t off, void *p, size_t n)
{
    return disk_load(gate_of(d)->disk, name, off, p, n);
}

static int gate_settle(struct disk *d, const char *name) { return disk_settle(gate_of(d)->disk, name); }

static int gate_space(struct disk *d, struct disk_usage *out) { return disk_measure(gate_of(d)->disk, out); }

static const struct disk_ops gate_ops = {gate_submit, gate_try_read, gate_list, gate_load, gate_space,
                                         gate_settle};

/* ---- life of the cluster ---- */

static void server_init(struct sim_cluster *c, unsigned i)
{
    struct sim_server *s = &c->servers[i];
    struct sim_disk_config d = c->opt.disk;
    *s = (struct sim_server){.cluster = c, .at = i};
    snprintf(s->addr, sizeof s->addr, "server%u:1", i + 1);
    d.seed = prng_u64(&c->rng);
    d.capacity = sim_capacity(c, i);
    s->disk = sim_disk_new(sim_clock(c->world, i), &d);
    if (c->opt.stores) s->stores = sim_stores_new(s, store_call);
    s->gate = (struct sim_gate){.door = {&gate_ops}, .disk = sim_disk_door(s->disk)};
    s->trace = (struct trace){.level = sim_loudness() >= SIM_DEBUG ? TRACE_DEBUG : TRACE_INFO, .line = server_line, .arg = s};
}

static void describe(struct sim_options *o)
{
    const struct log_config *log = &o->node.log;
    char limit[40] = "";
    if (o->disk.capacity) snprintf(limit, sizeof limit, " of %llu KiB", (unsigned long long)(o->disk.capacity / KIB));
    snprintf(o->text, sizeof o->text, "%u servers, %u members; disks%s; segments %u KiB, cache %u KiB, trail %u KiB, checkpoint %u KiB",
             o->n, o->members ? o->members : o->n, limit, log->segment_bytes / KIB, (unsigned)(log->cache_bytes / KIB),
             (unsigned)(log->trail_bytes / KIB), (unsigned)(o->node.checkpoint_bytes / KIB));
}

static void check_damage_records(void *cluster)
{
    struct sim_cluster *c = cluster;
    for (const struct sim_server *s = c->servers; s < c->servers + c->opt.n; s++) {
        /* The check visits every lost range, and too few columns lose nearly all of them. */
        if (s->node && s->node->report.missing_bytes + s->node->report.lost_bytes > 128 * KIB && sim_codes(c->opt.seed) &&
            sim_steps(c->world) % 256)
            continue;
        const char *fault = s->node && !s->gate.shut ? data_invariant(s->node->data) : NULL;
        if (fault) sim_fail(c, "server %u: %s", s->at + 1, fault);
    }
}

struct sim_cluster *sim_cluster_new(const struct sim_options *opt)
{
    struct sim_cluster *c = xcalloc(1, sizeof *c);
    c->opt = *opt;
    if (!c->opt.text[0]) describe(&c->opt);
    check(opt->n > 0 && opt->n <= SIM_SERVERS_MAX);
    prng_seed(&c->rng, opt->seed);
    sim_report_cluster(c);
    c->world = sim_world_new(prng_u64(&c->rng));
    struct sim_net_config net = opt->net;
    c->trace = (struct trace){.level = sim_loudness() == SIM_FRAMES ? TRACE_DEBUG : TRACE_INFO, .line = cluster_line, .arg = c};
    net.seed = prng_u64(&c->rng);
    if (sim_loudness() == SIM_FRAMES) net.trace = &c->trace;
    net.sending = on_sending;
    net.sending_arg = c;
    c->net = sim_net_new(c->world, &net);
    c->checks = sim_checks_new(c);
    c->bands = sim_bands_new(c);
    sim_after_step(c->world, check_damage_records, c);
    for (unsigned i = 0; i < opt->n; i++) server_init(c, i);
    return c;
}

void sim_cluster_free(struct sim_cluster *c)
{
    sim_end_all(c, SIM_KILLED);
    for (unsigned i = 0; i < c->opt.n; i++) {
        sim_disk_free(c->servers[i].disk);
        sim_stores_free(c->servers[i].stores);
    }
    sim_bands_free(c->bands);
    sim_checks_free(c->checks);
    sim_net_free(c->net);
    sim_world_free(c->world);
    sim_report_cluster(NULL);
    free(c);
}

/* ---- life of a server ---- */

static void on_ending(struct sim_event *e)
{
    struct sim_server *s = e->arg;
    sim_server_end(s->cluster, s->at, SIM_KILLED);
}

static uint64_t read_errors(const struct sim_server *s)
{
    struct sim_disk_stats stats;
    sim_disk_stats(s->disk, &stats);
    return stats.read_errors;
}

/* Errors that a disk tells of may end a server, but they damage nothing for which its directory would have to be emptied. */
static bool excused(const struct sim_server *s, const char *text)
{
    /* A node repeats a failed read once. It cannot distinguish a second injected error from a bad block. */
    if (read_errors(s) >= s->earlier_read_errors + 2 && strstr(text, "cannot be read back")) return true;
    return s->suspect || (s->may_end && !strstr(text, LOG_EMPTY_IT));
}

/* From inside of it: the process exits as soon as this event is over. A different state is no disk's fault. */
void sim_server_fatal(struct sim_server *s, int err, const char *text)
{
    if (s->gate.shut) return;
    sim_say(s->cluster, "server %u stops: %s (%s)", s->at + 1, text, err_text(err));
    bool disk = excused(s, text) && !strstr(text, "digest");
    if (!disk && !s->astray)
        sim_fail(s->cluster, "server %u stops itself: %s (%s)", s->at + 1, text, err_text(err));
    snprintf(s->last_words, sizeof s->last_words, "%s", text);
    s->cluster->fatal_ends++;
    sim_at(s->cluster->world, &s->ending, sim_now(s->cluster->world));
}

static void weak_hash(struct slice bytes, uint8_t out[KV_HASH_BYTES])
{
    memset(out, 0, KV_HASH_BYTES);
    store_u64(out, hash64(0, bytes.p, bytes.n));
}

static void on_fatal(void *arg, int err, const char *text) { sim_server_fatal(arg, err, text); }

static uint64_t one_of(struct prng *r, uint64_t a, uint64_t b, uint64_t c)
{
    const uint64_t v[] = {a, b, c};
    return v[prng_below(r, 3)];
}

/* By chance of its own: a run without it stays as it is. */
static void vary(const struct sim_server *s, struct node_config *nc)
{
    struct prng r;
    prng_seed(&r, s->cluster->opt.seed * 1000003 + s->at * 1009 + s->incarnation);
    nc->heartbeat_ms = (uint32_t)one_of(&r, 50, 100, 100);
    nc->election_ms = (uint32_t)one_of(&r, 200, 300, 900);
    nc->lease_reads = nc->lease_reads && prng_chance(&r, 80);
    nc->checkpoint_bytes = one_of(&r, 8, 64, 1024) * KIB;
    nc->checkpoint_eager = prng_chance(&r, 30);
    nc->log.segment_bytes = (uint32_t)one_of(&r, 32, 128, 1024) * KIB;
    nc->log.spare_segments = (uint32_t)one_of(&r, 1, 2, 4);
    nc->log.spare_keep = (uint32_t)one_of(&r, 0, 0, 8);
    nc->log.sharers = (uint32_t)one_of(&r, 0, 0, 3);
    nc->log.cache_bytes = one_of(&r, 8, 64, 1024) * KIB;
    nc->log.trail_bytes = one_of(&r, 4, 32, 256) * KIB;
    nc->log.compact_live_percent = (uint32_t)one_of(&r, 10, 50, 90);
    nc->log.compact_slack_bytes = one_of(&r, 1, 64 * KIB, MIB);
    nc->log.zero_ahead_bytes = (uint32_t)one_of(&r, 0, 16 * KIB, LOG_ZERO_AHEAD_BYTES);
}

static struct node_config config_of(struct sim_server *s)
{
    struct sim_cluster *c = s->cluster;
    struct node_config nc = c->opt.node;
    if (c->opt.vary) vary(s, &nc);
    nc.id = s->at + 1;
    sim_stores_configure(s->stores, &nc.log.stores);
    nc.witness = s->witness || nc.id == c->opt.witness;
    unsigned members = c->opt.members ? c->opt.members : c->opt.n;
    memcpy(nc.addr, s->addr, sizeof s->addr);
    nc.join = s->at >= members;
    nc.nmembers = nc.join ? 0 : members;
    for (unsigned i = 0; i < nc.nmembers; i++) {
        nc.members[i].id = i + 1;
        memcpy(nc.members[i].addr, c->servers[i].addr, sizeof c->servers[i].addr);
    }
    nc.form_ms = s->lost ? 5000 : 0; /* `quorumfs node` without and with --new */
    nc.seed = prng_u64(&c->rng);
    nc.trace = nc.log.trace = &s->trace;
    if (!c->opt.unwatched) nc.watch = sim_checks_watch(c->checks, s);
    return nc;
}

static struct kv_memory measure_memory(void *server, unsigned local)
{
    const struct sim_server *s = server;
    uint64_t used = s->memory_overhead + (s->kv ? omap_bytes(kv_server_map(s->kv)) : 0);
    return (struct kv_memory){s->memory_limit, used, s->memory_limit - min_u64(s->memory_limit, used)};
}

static int bring_up(struct sim_server *s, struct buf *why)
{
    struct sim_cluster *c = s->cluster;
    struct node_config nc = config_of(s);
    int err;
    if (c->opt.integers) {
        err = sim_box_new(s, &nc, &s->box, why);
        if (!err) s->node = sim_box_node(s->box);
        return err;
    }
    struct kv_server_config kc = {.listen = s->addr, .node = nc, .trace = &s->trace, .fatal = on_fatal, .fatal_arg = s};
    kc.defrag = c->opt.defrag;
    kc.memory = measure_memory;
    kc.memory_arg = s;
    kc.hash = weak_hash;
    kc.compress = sim_compress;
    kc.expand = sim_expand;
    kc.manual_bands = c->opt.copies && !c->opt.placement.copies;
    kc.band_bytes = c->opt.placement.copies ? BAND_BYTES : 0;
    err = kv_server_new(&s->gate.door, sim_net_door(c->net, s->at), sim_clock(c->world, s->at), &kc, &s->kv, why);
    if (!err) s->node = kv_server_node(s->kv);
    return err;
}

/* It says why; then it is as if it had never run. */
static void start_failed(struct sim_server *s, int err, struct slice why)
{
    struct sim_cluster *c = s->cluster;
    snprintf(s->last_words, sizeof s->last_words, "%.*s", (int)why.n, why.n ? (const char *)why.p : "");
    if (!excused(s, s->last_words) || !why.n)
        sim_fail(c, "server %u cannot start: %s (%s)", s->at + 1, s->last_words, err_text(err));
    sim_say(c, "server %u cannot start: %s (%s)", s->at + 1, s->last_words, err_text(err));
    stop_effects(s, SIM_KILLED);
    sim_checks_ended(c->checks, s);
}

int sim_server_try_start(struct sim_cluster *c, unsigned i)
{
    struct sim_server *s = &c->servers[i];
    struct node_status st;
    struct buf why = {0};
    check(!s->node);
    if (!sim_alive(c->world, i)) sim_start(c->world, i);
    s->incarnation++;
    s->earlier_read_errors = read_errors(s);
    s->gate.shut = s->stopping = false;
    s->crash_in = 0;
    s->last_received = 0;
    s->ending = (struct sim_event){.run = on_ending, .arg = s};
    c->starts++;
    sim_say(c, "server %u starts (incarnation %u)", i + 1, s->incarnation);
    int err = bring_up(s, &why);
    if (err) {
        start_failed(s, err, buf_slice(&why));
        buf_free(&why);
        return err;
    }
    if (s->stores && s->stores->hot) sim_hot_start(s->stores->hot);
    if (!c->opt.unwatched) sim_checks_recovered(c->checks, s);
    sim_status(c, i, &st);
    if (st.damaged && !s->suspect) sim_fail(c, "server %u finds damage, but there were only crashes", i + 1);
    return 0;
}

void sim_server_start(struct sim_cluster *c, unsigned i)
{
    int err = sim_server_try_start(c, i);
    if (err) sim_fail(c, "server %u cannot start: %s (%s)", i + 1, c->servers[i].last_words, err_text(err));
}

void sim_server_crash_in(struct sim_cluster *c, unsigned i, uint64_t calls, enum sim_death how)
{
    c->servers[i].crash_in = calls;
    c->servers[i].crash_how = how;
}

void sim_server_end(struct sim_cluster *c, unsigned i, enum sim_death how)
{
    struct sim_server *s = &c->servers[i];
    struct node_status st;
    if (!s->node) return;
    sim_status(c, i, &st);
    c->snapshots += st.snapshots_installed;
    c->repairs += st.repairs;
    c->relayed_bytes += st.relayed_bytes;
    sim_cancel(c->world, &s->ending);
    if (!s->gate.shut) stop_effects(s, how);
    if (s->kv) kv_server_free(s->kv);
    if (s->box) sim_box_free(s->box);
    check(sim_disk_pending(s->disk) == 0);
    s->kv = NULL;
    s->box = NULL;
    s->node = NULL;
    sim_checks_ended(c->checks, s);
    sim_disk_slow(s->disk, 1);
    c->crashes++;
}

static void stopped(void *arg)
{
    struct sim_server *s = arg;
    if (!s->gate.shut) sim_at(s->cluster->world, &s->ending, sim_now(s->cluster->world));
}

void sim_server_stop(struct sim_cluster *c, unsigned i)
{
    struct sim_server *s = &c->servers[i];
    if (!s->kv || s->stopping || s->gate.shut) return;
    sim_say(c, "server %u is told to stop", i + 1);
    s->stopping = true;
    kv_server_stop(s->kv, stopped, s);
}

void sim_server_wipe(struct sim_cluster *c, unsigned i)
{
    struct sim_server *s = &c->servers[i];
    check(!s->node);
    sim_say(c, "server %u gets an empty disk", i + 1);
    sim_disk_wipe(s->disk);
    s->lost = true;
    s->suspect = s->may_end = s->astray = false;
    s->last_words[0] = 0;
    sim_checks_wiped(c->checks, s);
    sim_bands_destroyed(s);
}

void sim_server_add_store(struct sim_server *s, uint64_t capacity)
{
    if (!s->stores) s->stores = xcalloc(1, sizeof *s->stores);
    sim_stores_add(s->stores, s, prng_u64(&s->cluster->rng), capacity, store_call);
}

void sim_start_all(struct sim_cluster *c)
{
    for (unsigned i = 0; i < c->opt.n; i++)
        if (!sim_server_up(c, i)) sim_server_start(c, i);
}

void sim_end_all(struct sim_cluster *c, enum sim_death how)
{
    for (unsigned i = 0; i < c->opt.n; i++) sim_server_end(c, i, how);
}

/* ---- ways ---- */

void sim_isolate(struct sim_cluster *c, unsigned i, bool on)
{
    sim_say(c, "server %u is %s", i + 1, on ? "cut off" : "connected");
    for (unsigned j = 0; j < SIM_PROCS_MAX; j++) {
        if (j == i) continue;
        sim_cut(c->net, i, j, on);
        sim_cut(c->net, j, i, on);
    }
}

void sim_split(struct sim_cluster *c, const uint8_t *side)
{
    char text[SIM_SERVERS_MAX + 1] = {0};
    for (unsigned i = 0; i < c->opt.n; i++) text[i] = (char)('A' + side[i]);
    sim_say(c, "the servers are split: %s", text);
    for (unsigned i = 0; i < c->opt.n; i++)
        for (unsigned j = 0; j < c->opt.n; j++)
            if (i != j) sim_cut(c->net, i, j, side[i] != side[j]);
}

void sim_join(struct sim_cluster *c)
{
    sim_say(c, "all links are restored");
    sim_heal(c->net);
}

/* ---- looking ---- */

void sim_status(const struct sim_cluster *c, unsigned i, struct node_status *out)
{
    check(c->servers[i].node);
    node_status(c->servers[i].node, out);
}

int sim_leader(const struct sim_cluster *c)
{
    int best = -1;
    uint64_t term = 0;
    for (unsigned i = 0; i < c->opt.n; i++) {
        struct raft_status st;
        if (!sim_server_up(c, i) || !sim_runs(c->world, i)) continue;
        raft_status(c->servers[i].node->core, &st);
        if (st.role != RAFT_LEADER || st.term <= term) continue;
        best = (int)i;
        term = st.term;
    }
    return best;
}

uint64_t sim_capacity(const struct sim_cluster *c, unsigned i) { return c->opt.disk.capacity * (c->opt.unequal ? 1 + i % 3 : 1); }

unsigned sim_majority(const struct sim_cluster *c) { return c->opt.n / 2 + 1; }

void sim_sleep(struct sim_cluster *c, uint64_t ms) { sim_run_until(c->world, sim_now(c->world) + ms * NS_PER_MS); }

bool sim_wait(struct sim_cluster *c, bool (*done)(void *arg), void *arg, uint64_t ms)
{
    return sim_run_while_not(c->world, done, arg, sim_now(c->world) + ms * NS_PER_MS);
}
