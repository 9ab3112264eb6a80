/* A transfer of the leadership pauses clients only briefly, and nothing but a transfer or a fault moves it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "kv/server/server.h"
#include "raft/handover.h"
#include "sim/scene.h"

#define CLIENTS_MAX 4u
#define NO_HOST     SIM_SERVERS_MAX
#define BUSY_MS     10u /* between two changes of a busy writer */

/* A client that repeats one operation. */
struct client {
    struct kv_client *kv;
    unsigned proc;
    struct kv_call call;
    struct kv_op op;
    uint64_t every_ms; /* 0: it rests */
    uint64_t sent_at, longest_ns, replies;
    bool waits;
};

static struct sim_cluster *cluster;
static struct client clients[CLIENTS_MAX];
static unsigned nclients;
static unsigned first, heir, third; /* the first leader, the writer's host, and another server */

static struct kv_server *leader(void)
{
    assert_true(sim_leader(cluster) >= 0);
    return cluster->servers[sim_leader(cluster)].kv;
}

static struct sim_options options(uint64_t seed)
{
    struct sim_options o = scene_options(seed, "transfer");
    o.trusts_claims = true;
    return o;
}

static void begin(struct sim_options o)
{
    cluster = sim_cluster_new(&o);
    sim_start_all(cluster);
    sim_sleep(cluster, 4000);
    first = (unsigned)sim_leader(cluster);
    heir = (first + 1) % cluster->opt.n;
    third = (first + 2) % cluster->opt.n;
}

static int end(void **state)
{
    for (; nclients; nclients--) {
        sim_kill(cluster->world, clients[nclients - 1].proc);
        kv_client_free(clients[nclients - 1].kv);
    }
    if (cluster) sim_cluster_free(cluster);
    cluster = NULL;
    return 0;
}

/* An append that was lost or applied twice would show in the size. */
static void on_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct client *c = call->arg;
    if (!sim_alive(cluster->world, c->proc)) return;
    assert_int_equal(reply->status, 0);
    c->replies++;
    if (c->op.code == KV_APPEND) assert_int_equal(reply->attr.size, c->replies);
    c->longest_ns = max_u64(c->longest_ns, sim_now(cluster->world) - c->sent_at);
    c->waits = false;
}

static void send_call(struct client *c)
{
    c->waits = true;
    c->sent_at = sim_now(cluster->world);
    c->call = (struct kv_call){.op = c->op, .done = on_reply, .arg = c};
    kv_call(c->kv, &c->call);
}

static void run(uint64_t ms)
{
    for (uint64_t until = sim_ms(cluster) + ms; sim_ms(cluster) < until; sim_sleep(cluster, 1))
        for (struct client *c = clients; c < clients + nclients; c++)
            if (c->every_ms && !c->waits && sim_now(cluster->world) >= c->sent_at + c->every_ms * NS_PER_MS)
                send_call(c);
}

static struct client *start(unsigned host, struct kv_op op, uint64_t every_ms)
{
    const char *addrs[] = {cluster->servers[first].addr, cluster->servers[third].addr};
    check(nclients < CLIENTS_MAX);
    struct client *c = &clients[nclients++];
    *c = (struct client){.proc = SIM_CLIENT_PROC + nclients, .op = op, .every_ms = every_ms};
    const struct kv_client_config config = {.addrs = addrs, .naddrs = 2, .mount = true, .seed = c->proc};
    if (host != NO_HOST) sim_share_machine(cluster->net, c->proc, host);
    c->kv = kv_client_new(sim_net_door(cluster->net, c->proc), sim_clock(cluster->world, c->proc), &config);
    send_call(c);
    return c;
}

static struct client *writer(unsigned host, uint64_t every_ms)
{
    static const char keys[CLIENTS_MAX] = "abcd";
    const struct kv_op op = {KV_APPEND, .name = slice_of(keys + nclients, 1), .data = slice_str("x")};
    return start(host, op, every_ms);
}

static struct client *reader(unsigned host, uint64_t every_ms)
{
    return start(host, (struct kv_op){KV_GETATTR, .ino = FS_ROOT_INO}, every_ms);
}

static void expect_stay(uint64_t ms)
{
    const uint64_t term = leader()->term;
    run(ms);
    assert_int_equal(leader()->term, term);
}

static void a_transfer_pauses_clients_for_a_few_milliseconds(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct sim_options o = options(seed);
        o.n = seed % 2 ? 3 : 5;
        begin(o);
        writer(heir, BUSY_MS);
        reader(NO_HOST, 1);
        writer(third, 500);
        run(500);
        for (struct client *c = clients; c < clients + nclients; c++) c->longest_ns = 0;
        const uint64_t term = leader()->term;
        node_transfer(leader()->node, heir + 1);
        run(1000);
        assert_int_equal(sim_leader(cluster), heir);
        assert_int_equal(leader()->term, term + 1);
        for (struct client *c = clients; c < clients + nclients; c++) assert_in_range(c->longest_ns, 1, 5 * NS_PER_MS);
        end(NULL);
    }
}

/* The heir is cut off, or its disk hangs, just when it is told to take over. */
static void a_failed_transfer_loses_nothing(void **state)
{
    for (unsigned hangs = 0; hangs < 2; hangs++) {
        struct sim_options o = options(1);
        o.net.delay_min = o.net.delay_max = 300 * NS_PER_US;
        begin(o);
        const struct client *c = writer(heir, BUSY_MS);
        run(500);
        node_transfer(leader()->node, heir + 1);
        assert_true(node_awaits_heir(cluster->servers[first].node));
        if (hangs) sim_disk_hang(cluster->servers[heir].disk, true);
        sim_cut(cluster->net, first, heir, !hangs);
        sim_cut(cluster->net, heir, first, !hangs);
        const uint64_t before = c->replies;
        run(1000);
        assert_true(c->replies > before + 1);
        assert_int_not_equal(sim_leader(cluster), heir);
        sim_disk_hang(cluster->servers[heir].disk, false);
        end(NULL);
    }
}

/* The leader's clock dates all files, so a busy machine with a wrong clock must not get the leadership. */
static void a_busy_machine_does_not_draw_the_leadership(void **state)
{
    begin(options(1));
    const struct client *c = writer(heir, BUSY_MS);
    expect_stay(20000);
    assert_true(c->replies > 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_transfer_pauses_clients_for_a_few_milliseconds, end),
        cmocka_unit_test_teardown(a_failed_transfer_loses_nothing, end),
        cmocka_unit_test_teardown(a_busy_machine_does_not_draw_the_leadership, end),
    };
    if (getenv("QFS_ONLY")) cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
