/* test_sim_relay.c - bulk writes on machines with limited links. All times are virtual, so the speeds are exact. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "raft/node/node_priv.h"
#include "sim/scene.h"
#include "sim/swarm.h"
#include "tests/sim/cache_rig.h"

#define LINK        (12ULL * MIB) /* bytes per second; about 100 Mbit/s */
#define VALUE_BYTES (256 * KIB)
#define VALUE_NS    ((uint64_t)VALUE_BYTES * NS_PER_S / LINK)
#define WIDTH_MAX   8u

/* A client that keeps `width` PUTs in flight. */
struct writer {
    struct sim_cluster *cluster;
    struct kv_client *client;
    unsigned proc;
    struct kv_call calls[WIDTH_MAX];
    struct slice value;
    unsigned in_flight, replies;
    bool stopped;
    uint64_t replied_at, longest_gap;
};

struct run {
    struct sim_cluster *cluster;
    unsigned leader, followers[SIM_SERVERS_MAX]; /* in the order of the chain */
    struct writer bulk;
    uint8_t value[VALUE_BYTES];
};

static void put(struct writer *w, struct kv_call *call);

static void on_put(struct kv_call *call, const struct kv_reply *reply)
{
    struct writer *w = call->arg;
    uint64_t now = sim_now(w->cluster->world);
    assert_int_equal(reply->status, 0);
    w->in_flight--;
    w->replies++;
    if (w->replied_at) w->longest_gap = max_u64(w->longest_gap, now - w->replied_at);
    w->replied_at = now;
    if (!w->stopped) put(w, call);
}

static void put(struct writer *w, struct kv_call *call)
{
    const char *key = w->proc == SIM_CLIENT_PROC ? "bulk" : "small";
    *call =
        (struct kv_call){.op = {.code = KV_PUT, .name = slice_str(key), .data = w->value}, .done = on_put, .arg = w};
    w->in_flight++;
    kv_call(w->client, call);
}

static void start_writer(struct run *r, struct writer *w, unsigned host, size_t bytes, unsigned width)
{
    struct sim_cluster *c = r->cluster;
    const char *addrs[] = {c->servers[r->leader].addr};
    unsigned proc = SIM_CLIENT_PROC + (w != &r->bulk);
    const struct kv_client_config config = {.addrs = addrs, .naddrs = 1, .seed = proc};
    *w = (struct writer){.cluster = c, .proc = proc, .value = slice_of(r->value, bytes)};
    sim_share_machine(c->net, proc, host);
    w->client = kv_client_new(sim_net_door(c->net, proc), sim_clock(c->world, proc), &config);
    for (unsigned i = 0; i < width; i++) put(w, &w->calls[i]);
}

static bool is_idle(void *arg) { return ((struct writer *)arg)->in_flight == 0; }

static void stop_writer(struct writer *w)
{
    w->stopped = true;
    assert_true(sim_wait(w->cluster, is_idle, w, 10000));
    sim_kill(w->cluster->world, w->proc);
    kv_client_free(w->client);
}

static struct run *begin_at_level(unsigned servers, enum format_level level)
{
    struct run *r = xcalloc(1, sizeof *r);
    struct sim_options o = scene_options(1, "relay");
    o.n = servers;
    o.net.machine_bytes_per_s = LINK;
    o.node = (struct node_config){.lease_reads = true, .level = level, .log.segment_bytes = 2 * MIB};
    r->cluster = sim_cluster_new(&o);
    for (unsigned i = 0; i < VALUE_BYTES; i++) r->value[i] = (uint8_t)prng_u64(&r->cluster->rng);
    sim_start_all(r->cluster);
    sim_sleep(r->cluster, 2000);
    assert_true(sim_leader(r->cluster) >= 0);
    r->leader = (unsigned)sim_leader(r->cluster);
    for (unsigned i = 0, n = 0; i < servers; i++)
        if (i != r->leader) r->followers[n++] = i;
    return r;
}

static struct run *begin(unsigned servers) { return begin_at_level(servers, LEVEL_NEWEST); }

/* The simulator's checker compares the entries of all logs as they are appended. */
static void end(struct run *r)
{
    struct sim_cluster *c = r->cluster;
    sim_heal(c->net);
    sim_start_all(c);
    stop_writer(&r->bulk);
    for (unsigned i = 0; i < c->opt.n; i++) assert_true(sim_wait(c, scene_caught_up, &c->servers[i], 20000));
    sim_cluster_free(c);
    free(r);
}

/* Runs for so long, and returns the bulk writer's speed in percent of a link. */
static uint64_t speed(struct run *r, uint64_t ms)
{
    unsigned before = r->bulk.replies;
    sim_sleep(r->cluster, ms);
    uint64_t percent = (r->bulk.replies - before) * VALUE_NS * 100 / (ms * NS_PER_MS);
    if (getenv("QFS_FIGURES"))
        print_message("%u%% of the link; longest pause %u ms\n", (unsigned)percent,
                      (unsigned)(r->bulk.longest_gap / NS_PER_MS));
    return percent;
}

static struct node_status leader_status(const struct run *r)
{
    struct node_status status;
    sim_status(r->cluster, r->leader, &status);
    return status;
}

static void test_link_speed(void **state)
{
    for (unsigned servers = 3; servers <= 5; servers += 2) {
        for (unsigned width = 1; width <= 4; width += 3) {
            struct run *r = begin(servers);
            start_writer(r, &r->bulk, r->leader, VALUE_BYTES, width);
            sim_sleep(r->cluster, 400);
            assert_in_range(speed(r, 600), width > 1 ? 95 : 78, 104);
            assert_int_equal(leader_status(r).relay_exclusions, 0);
            end(r);
        }
    }
}

static void test_writer_is_last(void **state)
{
    for (unsigned servers = 3; servers <= 5; servers += 2) {
        struct run *r = begin(servers);
        start_writer(r, &r->bulk, r->followers[0], VALUE_BYTES, 4);
        sim_sleep(r->cluster, 400);
        assert_in_range(speed(r, 600), 95, 104);
        uint64_t written = (uint64_t)(r->bulk.replies + 4) * VALUE_BYTES;
        assert_in_range(sim_machine_sent(r->cluster->net, r->followers[0]), 1, written + written / 50);
        end(r);
    }
}

static void test_small_changes_pass(void **state)
{
    struct run *r = begin(3);
    struct writer small;
    start_writer(r, &r->bulk, r->followers[0], VALUE_BYTES, WIDTH_MAX);
    sim_sleep(r->cluster, 400);
    start_writer(r, &small, r->followers[1], 100, 1);
    assert_in_range(speed(r, 500), 90, 104);
    assert_in_range(small.longest_gap, 1, VALUE_NS / 2);
    stop_writer(&small);
    end(r);
}

static void test_one_client_keeps_its_order(void **state)
{
    struct run *r = begin(3);
    struct writer *w = &r->bulk;
    int status = 1;
    struct kv_call small = {.op = {.code = KV_PUT, .name = slice_str("bulk"), .data = slice_str("small")},
                            .done = scene_call_done,
                            .arg = &status};
    start_writer(r, w, r->leader, VALUE_BYTES, 2);
    w->stopped = true;
    kv_call(w->client, &small);
    assert_true(sim_wait(r->cluster, scene_answered, &status, 1000));
    assert_int_equal(status, 0);
    assert_int_equal(w->replies, 2);
    sim_sleep(r->cluster, 10);
    assert_true(leader_status(r).relayed_bytes >= 2ULL * VALUE_BYTES);
    end(r);
}

/* Returns the speed in percent of a link. `sync_ns` is the wait of a small change that follows the writes. */
static uint64_t write_back(uint64_t link, uint64_t one_way_ns, uint64_t *sync_ns)
{
    enum { WARM_UP = 120, MEASURED = 80 };
    static const uint8_t data[VALUE_BYTES];
    struct rig rig;
    uint64_t started = 0;
    rig_start(&rig, true, 256ULL * MIB);
    sim_net_config(rig.cluster->net)->machine_bytes_per_s = link;
    for (unsigned i = 0; i < rig.cluster->opt.n; i++) sim_slow_way(rig.cluster->net, rig.a.proc, i, one_way_ns);
    uint64_t ino = rig_make(&rig.a, FS_ROOT_INO, "large", S_IFREG);
    for (unsigned i = 0; i < WARM_UP + MEASURED; i++) {
        if (i == WARM_UP) started = sim_now(rig.cluster->world);
        const struct kv_op op = {.code = KV_WRITE, .ino = ino, .data = slice_of(data, sizeof data)};
        assert_int_equal(rig_call(&rig.a, op), 0);
    }
    uint64_t took = sim_now(rig.cluster->world) - started;
    assert_int_equal(rig_call(&rig.a, (struct kv_op){0}), 0);
    *sync_ns = rig.a.took_ns;
    rig_stop(&rig);
    uint64_t percent = (uint64_t)MEASURED * VALUE_BYTES * NS_PER_S / link * 100 / took;
    if (getenv("QFS_FIGURES")) print_message("%u%%, sync %u ms\n", (unsigned)percent, (unsigned)(*sync_ns / NS_PER_MS));
    return percent;
}

static void test_write_back_keeps_its_queue_short(void **state)
{
    uint64_t sync_ns = 0;
    assert_in_range(write_back(4 * LINK, 0, &sync_ns), 95, 105);
    assert_in_range(sync_ns, 1, 60 * NS_PER_MS);
    assert_in_range(write_back(4 * LINK, 80 * NS_PER_MS, &sync_ns), 90, 105);
}

static bool is_done(void *arg, uint64_t ino) { return true; }

static struct party mount_on(struct run *r, unsigned host, bool writeback)
{
    struct sim_cluster *c = r->cluster;
    const char *addrs[] = {c->servers[r->leader].addr};
    const struct kv_client_config client = {.addrs = addrs, .naddrs = 1, .mount = true};
    const struct cache_config cache = {.bytes = 256ULL * MIB, .writeback = writeback, .hooks = {.invalidate = is_done}};
    struct party p = {.cluster = c, .proc = SIM_CLIENT_PROC};
    sim_share_machine(c->net, p.proc, host);
    p.client = kv_client_new(sim_net_door(c->net, p.proc), sim_clock(c->world, p.proc), &client);
    p.cache = cache_new(sim_clock(c->world, p.proc), p.client, &cache);
    return p;
}

/* Copies a file as dd(1) does, from the first write to the end of the sync. Returns the speed in percent of a link. */
static uint64_t copy_file(unsigned servers, uint64_t link, bool writeback, bool on_leader)
{
    enum { WRITES = 32 };
    static const uint8_t data[MIB];
    struct run *r = begin(servers);
    struct sim_cluster *c = r->cluster;
    sim_net_config(c->net)->machine_bytes_per_s = link;
    struct party p = mount_on(r, on_leader ? r->leader : r->followers[0], writeback);
    for (unsigned i = 0; i < 2; i++) assert_int_equal(rig_call(&p, (struct kv_op){.code = KV_RELEASE}), 0);
    uint64_t ino = rig_make(&p, FS_ROOT_INO, "large", S_IFREG);
    uint64_t started = sim_now(c->world);
    for (uint64_t i = 0; i < WRITES; i++) {
        const struct kv_op op = {.code = KV_WRITE, .ino = ino, .off = i * MIB, .data = slice_of(data, sizeof data)};
        assert_int_equal(rig_call(&p, op), 0);
    }
    assert_int_equal(rig_call(&p, (struct kv_op){0}), 0);
    uint64_t percent = WRITES * NS_PER_S * MIB / link * 100 / (sim_now(c->world) - started);
    if (getenv("QFS_FIGURES"))
        print_message("%u servers, %u MiB/s, write-back %d, on the leader %d: %u%%\n", servers, (unsigned)(link / MIB),
                      writeback, on_leader, (unsigned)percent);
    assert_int_equal(leader_status(r).relay_exclusions, 0);
    sim_kill(c->world, p.proc);
    cache_free(p.cache);
    kv_client_free(p.client);
    buf_free(&p.data);
    sim_cluster_free(c);
    free(r);
    return percent;
}

static void test_a_mount_copies_at_link_speed(void **state)
{
    assert_in_range(copy_file(5, 4 * LINK, false, true), 80, 100);
    assert_in_range(copy_file(5, 4 * LINK, true, true), 90, 100);
    assert_in_range(copy_file(5, 4 * LINK, true, false), 85, 100);
}

/* During the first race, the second follower receives pieces from two nodes while heartbeats wait behind them. */
static void test_pieces_from_two_nodes_start_no_election(void **state)
{
    assert_in_range(copy_file(5, LINK / 2, false, true), 80, 100);
}

static void test_the_leader_sends_just_above_link_speed(void **state)
{
    static const uint8_t value[MIB];
    struct run *r = begin(3);
    const struct relay *relay = &r->cluster->servers[r->leader].node->relay;
    const struct relay_peer *first = &node__peer(r->cluster->servers[r->leader].node, r->followers[0] + 1)->relay;
    start_writer(r, &r->bulk, r->leader, 1, 2);
    r->bulk.value = slice_of(value, sizeof value);
    sim_sleep(r->cluster, 1500);
    assert_in_range(first->rate, LINK, LINK + LINK / 3);
    sim_net_config(r->cluster->net)->machine_bytes_per_s = 3 * LINK;
    sim_sleep(r->cluster, 400);
    assert_in_range(relay__send_rate(relay), 3 * LINK, 6 * LINK);
    end(r);
}

enum fault { KILLED, POWER_CUT, FROZEN, CUT_FROM_NEXT, SLOW_IN, SLOW_OUT, FAULTS };

static void inject(struct run *r, enum fault fault, unsigned position)
{
    struct sim_cluster *c = r->cluster;
    unsigned victim = r->followers[position];
    if (fault == KILLED || fault == POWER_CUT) sim_server_end(c, victim, fault == KILLED ? SIM_KILLED : SIM_POWER_CUT);
    if (fault == FROZEN) sim_pause(c->world, victim, true);
    if (fault == CUT_FROM_NEXT) sim_cut(c->net, victim, r->followers[position + 1], true);
    if (fault == SLOW_IN) sim_limit_machine(c->net, victim, 0, LINK / 8);
    if (fault == SLOW_OUT) sim_limit_machine(c->net, victim, LINK / 8, 0);
}

/* Without relaying, the speed would be 1/(servers - 1) of the link. */
static void survive(unsigned servers, enum fault fault, unsigned position, unsigned width)
{
    struct run *r = begin(servers);
    if (getenv("QFS_FIGURES")) print_message("%u servers, fault %d at %u, width %u: ", servers, fault, position, width);
    start_writer(r, &r->bulk, r->leader, VALUE_BYTES, width);
    sim_sleep(r->cluster, 400);
    uint64_t term = leader_status(r).raft.term;
    assert_true(leader_status(r).relayed_bytes > 0);
    inject(r, fault, position);
    sim_sleep(r->cluster, 1000);
    assert_in_range(speed(r, 1000), 30, 104);
    assert_in_range(r->bulk.longest_gap, 1, 400 * NS_PER_MS);
    assert_true(fault == KILLED || leader_status(r).relay_exclusions > 0);
    assert_int_equal(leader_status(r).raft.term, term);
    if (fault == FROZEN) sim_pause(r->cluster->world, r->followers[position], false);
    end(r);
}

static void test_failed_relay(void **state)
{
    for (enum fault fault = 0; fault < FAULTS; fault++) {
        survive(3, fault, 0, fault % 2 ? 1 : 4);
        survive(5, fault, 1, fault % 2 ? 4 : 1);
    }
}

static void test_slow_relay_from_the_start(void **state)
{
    struct run *r = begin(3);
    inject(r, SLOW_IN, 0);
    start_writer(r, &r->bulk, r->leader, VALUE_BYTES, 4);
    sim_sleep(r->cluster, 1500);
    assert_in_range(speed(r, 1000), 60, 104);
    end(r);
}

static bool has_whole_log(void *arg)
{
    const struct run *r = arg;
    const struct node *follower = r->cluster->servers[r->followers[0]].node;
    return follower && log_last(follower->log) == log_last(r->cluster->servers[r->leader].node->log);
}

/* The writer shares the leader's link with the entries that the follower has missed, until it has caught up. */
static void test_link_speed_returns(void **state)
{
    struct run *r = begin(3);
    start_writer(r, &r->bulk, r->leader, VALUE_BYTES, 4);
    sim_sleep(r->cluster, 300);
    inject(r, KILLED, 0);
    sim_sleep(r->cluster, 300);
    sim_start_all(r->cluster);
    assert_false(has_whole_log(r));
    assert_true(sim_wait(r->cluster, has_whole_log, r, 4000));
    sim_sleep(r->cluster, 400);
    assert_in_range(speed(r, 500), 95, 104);
    end(r);
}

static void test_older_nodes_do_not_relay(void **state)
{
    struct run *r = begin_at_level(3, LEVEL_0_2);
    start_writer(r, &r->bulk, r->leader, VALUE_BYTES, 4);
    assert_in_range(speed(r, 1000), 40, 52);
    assert_int_equal(leader_status(r).relayed_bytes, 0);
    end(r);
}

static struct sim_sums sums;

/* Nearly every change is relayed. */
static void run_with_faults(uint64_t seed)
{
    struct sim_swarm w;
    sim_swarm_draw(seed, NULL, 0, &w);
    w.cluster.n = seed % 3 ? 3 : 5;
    w.cluster.node.relay_bytes = 100;
    w.cluster.net.machine_bytes_per_s = MIB;
    w.cluster.net.delay_min = 10 * NS_PER_US;
    w.cluster.net.delay_max = 100 * NS_PER_US;
    w.load.big_percent = 30;
    w.run_ms = 4000;
    uint64_t before = sums.relayed_bytes;
    sim_swarm_run(&w, &sums);
    if (getenv("QFS_FIGURES")) print_message("%u KiB relayed\n", (unsigned)((sums.relayed_bytes - before) / KIB));
}

static void test_random_faults(void **state)
{
    sim_seeds(1, 12, run_with_faults);
    assert_true(sums.relayed_bytes > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_link_speed),
        cmocka_unit_test(test_writer_is_last),
        cmocka_unit_test(test_small_changes_pass),
        cmocka_unit_test(test_one_client_keeps_its_order),
        cmocka_unit_test(test_failed_relay),
        cmocka_unit_test(test_slow_relay_from_the_start),
        cmocka_unit_test(test_link_speed_returns),
        cmocka_unit_test(test_older_nodes_do_not_relay),
        cmocka_unit_test(test_write_back_keeps_its_queue_short),
        cmocka_unit_test(test_a_mount_copies_at_link_speed),
        cmocka_unit_test(test_pieces_from_two_nodes_start_no_election),
        cmocka_unit_test(test_the_leader_sends_just_above_link_speed),
        cmocka_unit_test(test_random_faults),
    };
    if (getenv("QFS_ONLY")) cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
