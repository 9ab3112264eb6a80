/* Slow, lossy and partly cut links, judged by what a client gets and by what `quorumfs status` says. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>
#undef fail /* cluster.h declares a function of this name. */

#include "admin/monitor/health.h"
#include "admin/monitor/slow.h"
#include "kv/client/client.h"
#include "kv/proto/machine.h"
#include "kv/server/server.h"
#include "kv/space/forecast.h"
#include "raft/links.h"
#include "raft/node/node_priv.h"
#include "sim/scene.h"

#define LINK        (UINT64_C(3) * MIB) /* bytes per second */
#define VALUE_BYTES (UINT64_C(128) * KIB)
#define WIDTH       8u
#define CLIENTS_MAX 12u
#define NO_HOST     SIM_SERVERS_MAX

/* A mount's client that repeats one operation. */
struct client {
    struct kv_client *kv;
    unsigned proc, replies;
    struct kv_op op;
    struct kv_call calls[6 * WIDTH];
    struct fs_attr attr;
    bool stopped;
};

static struct sim_cluster *cluster;
static struct client clients[CLIENTS_MAX];
static unsigned nclients;
static uint64_t seed = 1, first_term;
static uint8_t value[VALUE_BYTES];

static uint64_t term(void) { return sim_leader(cluster) < 0 ? 0 : cluster->servers[sim_leader(cluster)].kv->term; }

/* Server 0 leads. */
static void begin(unsigned servers, unsigned witness_id)
{
    struct sim_options o = scene_options(seed++, "links");
    o.n = servers;
    o.witness = witness_id;
    o.trusts_claims = true;
    o.net.machine_bytes_per_s = LINK;
    o.disk.wait_percent = 100;
    o.node = (struct node_config){.lease_reads = true, .log = {.segment_bytes = 2 * MIB, .cache_bytes = MIB}};
    cluster = sim_cluster_new(&o);
    for (unsigned i = 0; i < VALUE_BYTES; i++) value[i] = (uint8_t)prng_u64(&cluster->rng);
    sim_start_all(cluster);
    sim_sleep(cluster, 4000);
    node_transfer(cluster->servers[sim_leader(cluster)].node, 1);
    sim_sleep(cluster, 1000);
    assert_int_equal(sim_leader(cluster), 0);
    first_term = term();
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

static void on_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct client *c = call->arg;
    if (!sim_alive(cluster->world, c->proc)) return;
    assert_int_equal(reply->status, 0);
    if (c->op.code != KV_PUT) assert_true(slice_eq(reply->data, slice_of(value, VALUE_BYTES)));
    c->replies++;
    c->attr = reply->attr;
    *call = (struct kv_call){.op = c->op, .done = on_reply, .arg = c};
    if (!c->stopped) kv_call(c->kv, call);
}

static struct client *start(unsigned host, struct kv_op op, unsigned width)
{
    const char *addrs[] = {cluster->servers[0].addr, cluster->servers[1].addr};
    struct client *c = &clients[nclients];
    *c = (struct client){.proc = SIM_CLIENT_PROC + ++nclients, .op = op};
    const struct kv_client_config config = {.addrs = addrs, .naddrs = 2, .mount = true, .seed = c->proc};
    if (host != NO_HOST) sim_share_machine(cluster->net, c->proc, host);
    c->kv = kv_client_new(sim_net_door(cluster->net, c->proc), sim_clock(cluster->world, c->proc), &config);
    kv_client_read_nearby(c->kv, 0);
    for (unsigned i = 0; i < width; i++) {
        c->calls[i] = (struct kv_call){.op = op, .done = on_reply, .arg = c};
        kv_call(c->kv, &c->calls[i]);
    }
    return c;
}

static struct kv_op bulk_put(void)
{
    return (struct kv_op){KV_PUT, .name = slice_str("bulk"), .data = slice_of(value, VALUE_BYTES)};
}

static struct client *writer(unsigned host, unsigned width)
{
    struct client *c = start(host, bulk_put(), width);
    sim_sleep(cluster, 1000);
    return c;
}

/* Writes so many values at once on server 0, and returns as soon as they are committed. */
static void burst(unsigned values)
{
    struct client *c = start(0, bulk_put(), values);
    c->stopped = true;
    while (c->replies < values) sim_sleep(cluster, 1);
}

/* Returns a read of a file that has left the nodes' memory. */
static struct kv_op cold_file(void)
{
    scene_put(cluster, "cold", value, VALUE_BYTES);
    struct client *c = start(0, (struct kv_op){KV_GET, .name = slice_str("cold")}, 1);
    c->stopped = true;
    writer(0, WIDTH)->stopped = true;
    sim_sleep(cluster, 2000);
    return (struct kv_op){KV_READ, .ino = c->attr.ino, .len = VALUE_BYTES};
}

/* In percent of a link. */
static uint64_t speed(const struct client *c, uint64_t seconds)
{
    unsigned before = c->replies;
    sim_sleep(cluster, 1000 * seconds);
    return (c->replies - before) * VALUE_BYTES * 100 / (LINK * seconds);
}

/* One reply may have been on its way before the fault. */
static uint64_t outage_ms(const struct client *c)
{
    uint64_t began = sim_ms(cluster);
    for (unsigned before = c->replies; c->replies < before + 2 && sim_ms(cluster) < began + 30000;)
        sim_sleep(cluster, 10);
    return sim_ms(cluster) - began;
}

static void cut(unsigned a, unsigned b)
{
    sim_cut(cluster->net, a, b, true);
    sim_cut(cluster->net, b, a, true);
}

static void slow_down(unsigned server) { sim_limit_machine(cluster->net, server, LINK / 10, LINK / 10); }

/* ---- status ---- */

static int status_of(void *arg, const char *addr, struct buf *out)
{
    for (const struct sim_server *s = cluster->servers; s < cluster->servers + cluster->opt.n; s++)
        if (s->kv && strcmp(s->addr, addr) == 0) kv_server_status(s->kv, out);
    return out->n ? 0 : -ECONNREFUSED;
}

static void collect(struct cluster_facts *f)
{
    struct cluster named = {.n = 1, .members = {{.id = 2}}};
    memcpy(named.members[0].addr, cluster->servers[1].addr, sizeof cluster->servers[1].addr);
    facts_collect(&(struct facts_source){.status = status_of}, &named, f);
}

static void expect_note(const char *text)
{
    struct cluster_facts f;
    collect(&f);
    json_t *notes = slow_notes(&f);
    char *all = json_dumps(notes, 0);
    if (!strstr(all, text)) print_error("\"%s\" is not in %s\n", text, all);
    assert_non_null(strstr(all, text));
    free(all);
    json_decref(notes);
    facts_free(&f);
}

/* A `subject` of NULL matches any. */
static bool reports(enum problem_code code, const char *subject)
{
    struct cluster_facts f;
    bool found = false;
    collect(&f);
    struct problems list = health_check(&f);
    problems_each(p, &list) found |= p->code == code && (!subject || strcmp(p->subject, subject) == 0);
    problems_free(&list);
    facts_free(&f);
    return found;
}

static bool reports_bad_link(void)
{
    return reports(PROBLEM_LINK_DOWN, NULL) || reports(PROBLEM_LINK_LOSSY, NULL) || reports(PROBLEM_LINK_SLOW, NULL);
}

static void advises(enum problem_code code, const char *words)
{
    struct cluster_facts f;
    collect(&f);
    struct problems list = health_check(&f);
    const struct problem *found = problems_find(&list, code, 0);
    assert_true(found && strstr(found->remedy, words));
    problems_free(&list);
    facts_free(&f);
}

static unsigned survives(void)
{
    struct cluster_facts f;
    collect(&f);
    unsigned count = health_survives(&f);
    facts_free(&f);
    return count;
}

static void expect_calm(unsigned seconds)
{
    while (seconds--) {
        sim_sleep(cluster, 1000);
        assert_false(reports_bad_link());
        assert_int_equal(term(), first_term);
    }
}

/* ---- leadership ---- */

static void a_slow_leader_hands_over(void **state)
{
    static const struct {
        unsigned servers, witness_id, host;
        uint64_t out, in;
    } cases[] = {{3, 0, 1, LINK / 10, LINK / 10},
                 {3, 3, 1, LINK / 10, LINK / 10},
                 {3, 0, 1, 0, LINK / 10},
                 {5, 0, NO_HOST, LINK / 10, 0}};
    for (unsigned i = 0; i < sizeof cases / sizeof *cases; i++) {
        begin(cases[i].servers, cases[i].witness_id);
        const struct client *c = writer(cases[i].host, WIDTH);
        uint64_t healthy = speed(c, 4);
        sim_limit_machine(cluster->net, 0, cases[i].out, cases[i].in);
        assert_in_range(speed(c, 3), 0, 25);
        sim_sleep(cluster, 30000);
        assert_in_range(sim_leader(cluster), 1, cases[i].witness_id ? 1 : 4);
        assert_in_range(speed(c, 4), healthy * 85 / 100, 110);
        assert_true(reports(PROBLEM_LINK_SLOW, "node 1"));
        advises(PROBLEM_LINK_SLOW, "replace the cable");
        clients[0].stopped = true;
        sim_heal(cluster->net);
        sim_sleep(cluster, 40000);
        assert_false(reports_bad_link());
        end(state);
    }
}

static void a_leader_that_was_never_fast_hands_over(void **state)
{
    begin(3, 0);
    sim_limit_machine(cluster->net, 0, LINK / 10, 0);
    const struct client *c = writer(NO_HOST, WIDTH);
    sim_sleep(cluster, 26000);
    assert_in_range(speed(c, 3), 85, 110);
}

static void a_lossy_leader_hands_over_even_when_idle(void **state)
{
    begin(3, 0);
    sim_lose_packets(cluster->net, 0, 5);
    sim_sleep(cluster, 25000);
    assert_true(reports(PROBLEM_LINK_LOSSY, "node 1"));
    assert_in_range(sim_leader(cluster), 1, 2);
    assert_in_range(speed(writer(1, WIDTH), 4), 85, 110);
}

static void full_load_changes_nothing(void **state)
{
    begin(3, 0);
    for (unsigned host = 0; host < 3; host++) writer(host, WIDTH);
    expect_calm(20);
    assert_in_range(links_usual_rate(node_links(cluster->servers[0].node)), LINK / 3, 2 * LINK);
}

static void a_leader_whose_link_is_full_of_reads_stays(void **state)
{
    begin(3, 0);
    scene_put(cluster, "cold", value, VALUE_BYTES);
    for (unsigned i = 0; i < 8; i++) start(NO_HOST, (struct kv_op){KV_GET, .name = slice_str("cold")}, 2);
    assert_in_range(speed(writer(0, WIDTH), 2), 1, 25);
    expect_calm(25);
}

static void equally_slow_links_change_nothing(void **state)
{
    begin(3, 0);
    const struct client *c = writer(1, WIDTH);
    expect_calm(6);
    for (unsigned i = 0; i < 3; i++) slow_down(i);
    expect_calm(60);
    assert_in_range(speed(c, 10), 7, 11);
}

static bool has_slow_notes(void)
{
    struct cluster_facts f;
    collect(&f);
    json_t *notes = slow_notes(&f);
    bool any = json_array_size(notes) > 0;
    json_decref(notes);
    facts_free(&f);
    return any;
}

static void a_slow_follower_is_named_and_not_counted(void **state)
{
    begin(3, 0);
    slow_down(2);
    const struct client *c = writer(0, WIDTH);
    sim_sleep(cluster, 18000);
    assert_in_range(speed(c, 3), 85, 110);
    assert_int_equal(term(), first_term);
    assert_true(reports(PROBLEM_LINK_SLOW, "node 3"));
    if (!survives()) {
        /* Thin entries shorten the backlog at times. The missing data is then the reason that status gives. */
        for (unsigned second = 0; second < 20 && !has_slow_notes(); second++) {
            assert_true(reports(PROBLEM_NODE_CATCHING_UP, "node 3"));
            sim_sleep(cluster, 1000);
        }
        expect_note("node 3 (server3) needs about");
        return;
    }
    sim_server_end(cluster, 1, SIM_POWER_CUT);
    assert_in_range(outage_ms(c), 0, 5000);
}

static void a_black_hole_for_large_packets_is_a_failure(void **state)
{
    begin(3, 0);
    const struct client *c = writer(1, 1);
    sim_drop_large_packets(cluster->net, 0, true);
    assert_in_range(outage_ms(c), 300, 4000);
    clients[0].stopped = true;
    first_term = term();
    sim_sleep(cluster, 30000);
    assert_int_equal(term(), first_term);
    assert_int_equal(survives(), 0);
    assert_true(reports(PROBLEM_LINK_DOWN, "node 1 and node 2"));
}

static void an_idle_cluster_finds_a_black_hole(void **state)
{
    begin(3, 0);
    assert_int_equal(survives(), 1);
    sim_drop_large_packets(cluster->net, 2, true);
    sim_sleep(cluster, 3000);
    for (unsigned i = 0; i < 60; i++, sim_sleep(cluster, 250)) assert_int_equal(survives(), 0);
}

static void the_member_that_reaches_all_leads(void **state)
{
    for (unsigned witness_id = 0; witness_id <= 2; witness_id += 2) {
        begin(3, witness_id);
        struct client *c = writer(2, 1);
        cut(0, 2);
        cut(0, c->proc);
        assert_in_range(outage_ms(c), 1000, 10000);
        sim_sleep(cluster, 8000);
        assert_int_equal(sim_leader(cluster), 1);
        first_term = term();
        assert_true(speed(c, 2) > 0);
        c->stopped = true;
        sim_sleep(cluster, 30000);
        assert_int_equal(term(), first_term);
        assert_true(reports(PROBLEM_LINK_DOWN, "node 1 and node 3"));
        assert_int_equal(survives(), 0);
        end(state);
    }
}

static void a_follower_that_fails_and_returns_changes_nothing(void **state)
{
    begin(3, 0);
    for (unsigned seconds = 3; seconds < 15; seconds++) {
        sim_server_end(cluster, 2, SIM_POWER_CUT);
        expect_calm(seconds);
        sim_server_start(cluster, 2);
        expect_calm(12);
    }
}

/* ---- witnesses ---- */

static struct client *small_writer(unsigned host)
{
    return start(host, (struct kv_op){KV_PUT, .name = slice_str("small"), .data = slice_of(value, 1)}, 1);
}

static void a_slow_witness_delays_no_failover(void **state)
{
    for (unsigned i = 0; i < 4; i++) {
        unsigned dies = i % 2, host = 1 - dies;
        begin(3, 3);
        slow_down(2);
        struct client *bulk = writer(host, WIDTH / 2);
        assert_in_range(speed(bulk, 20), 85, 110);
        assert_int_equal(survives(), 1);
        bulk->stopped = i >= 2;
        sim_sleep(cluster, 200);
        sim_server_end(cluster, dies, SIM_POWER_CUT);
        const struct client *small = small_writer(host);
        assert_in_range(outage_ms(small), 0, bulk->stopped ? 1500 : 6000); /* The data in flight takes 1.7 s. */
        assert_in_range(outage_ms(small), 0, 1000);
        end(state);
    }
}

static void a_witness_stands_in_for_a_slow_follower(void **state)
{
    begin(3, 3);
    const struct client *c = writer(0, WIDTH);
    assert_in_range(speed(c, 4), 85, 110);
    slow_down(1);
    sim_sleep(cluster, 20000);
    assert_in_range(speed(c, 20), 80, 110);
}

static void a_slow_follower_delays_no_failover(void **state)
{
    begin(3, 3);
    slow_down(1);
    struct client *bulk = writer(0, WIDTH);
    sim_sleep(cluster, 25000);
    assert_in_range(speed(bulk, 4), 80, 110);
    bulk->stopped = true;
    sim_sleep(cluster, 500);
    sim_server_end(cluster, 0, SIM_POWER_CUT);
    assert_in_range(outage_ms(small_writer(2)), 0, 3000);
}

static void small_writes_pass_large_ones_beside_a_witness(void **state)
{
    begin(3, 3);
    writer(0, WIDTH);
    assert_in_range(outage_ms(small_writer(0)), 0, 300);
    sim_server_end(cluster, 1, SIM_KILLED);
    sim_sleep(cluster, 3000);
    assert_in_range(outage_ms(small_writer(0)), 0, 300);
}

/* ---- mounts ---- */

static void a_mount_hears_of_the_new_leader(void **state)
{
    for (unsigned i = 0; i < 6; i++) {
        begin(3, 0);
        const struct client *c = writer(i % 2 ? 1 : NO_HOST, 1);
        sim_server_end(cluster, 0, SIM_POWER_CUT);
        assert_in_range(outage_ms(c), 200, 1000);
        end(state);
    }
}

static void a_mount_reaches_the_leader_through_a_follower(void **state)
{
    begin(3, 0);
    const struct client *c = writer(NO_HOST, 1);
    cut(0, c->proc);
    assert_in_range(outage_ms(c), 1000, 10000);
    assert_in_range(speed(c, 2), 20, 110);
    sim_server_end(cluster, list_empty(&cluster->servers[1].kv->tunnels) ? 2 : 1, SIM_KILLED);
    assert_in_range(outage_ms(c), 0, 10000);
    assert_true(c->kv->protocol.forwarded);
    sim_heal(cluster->net);
    assert_in_range(speed(c, 6), 20, 110);
    assert_false(c->kv->protocol.forwarded);
    assert_int_equal(term(), first_term);
}

static void note_frame(struct conn *conn, uint8_t type, struct slice payload) { *(uint8_t *)conn->arg = type; }
static void ignore_close(struct conn *conn, int err) {}

/* Returns the leader's end of the connection, or NULL if it is refused. The simulator has no TLS to set an identity. */
static const struct conn *forward_as(struct identity forwarder)
{
    static const struct conn_cb callbacks = {.frame = note_frame, .closed = ignore_close};
    static uint8_t reply;
    struct buf frame = {0};
    struct conn *own =
        net_dial(sim_net_door(cluster->net, SIM_CLIENT_PROC), cluster->servers[0].addr, &callbacks, &reply);
    sim_sleep(cluster, 10);
    struct conn *accepted = container_of(cluster->servers[0].kv->conns.prev, struct kv__conn, link)->conn;
    accepted->identity = forwarder;
    put_slice16(&frame, slice_str("client:1"));
    kv_identity_encode(&(struct identity){.role = ROLE_READ_ONLY, .name = "reader"}, &frame);
    put_u64(&frame, 0);
    put_slice16(&frame, slice_str("volume"));
    reply = 0;
    assert_int_equal(conn_send(own, KV_FRAME_FORWARDED, (struct slice[]){buf_slice(&frame)}, 1), 0);
    buf_free(&frame);
    sim_sleep(cluster, 10);
    return reply == KV_FRAME_REFUSED ? NULL : accepted;
}

static void only_a_member_may_name_a_client(void **state)
{
    begin(3, 0);
    assert_null(forward_as((struct identity){.role = ROLE_ADMIN}));
    assert_null(forward_as((struct identity){.role = ROLE_NODE, .origin.serial = "AB"}));
    const struct conn *conn = forward_as((struct identity){.role = ROLE_NODE});
    assert_true(conn && conn->identity.role == ROLE_NODE);
    assert_int_equal(conn_caller(conn)->role, ROLE_READ_ONLY);
    assert_string_equal(conn_caller(conn)->volume, "volume");
}

static void reads_avoid_a_slow_disk(void **state)
{
    for (unsigned host = 0; host < 2; host++) {
        begin(3, 0);
        struct kv_op read = cold_file();
        sim_disk_slow_reads(cluster->servers[host].disk, 200 * NS_PER_MS);
        struct client *c = start(host, read, 2);
        assert_in_range(speed(c, 5), 80, 110);
        expect_note(host ? "node 2 (server2) reads slowly" : "node 1 (server1) reads slowly");
        sim_disk_slow_reads(cluster->servers[host].disk, 10 * NS_PER_MS);
        sim_sleep(cluster, 3000);
        assert_true(speed(c, 1) > 150);
        end(state);
    }
}

static void reads_avoid_a_witness(void **state)
{
    begin(3, 3);
    struct kv_op read = cold_file();
    slow_down(2);
    for (unsigned i = 0; i < 8; i++) {
        struct client *c = start(NO_HOST, read, 2);
        assert_in_range(speed(c, 1), 80, 110);
        c->stopped = true;
        sim_sleep(cluster, 200);
    }
}

/* ---- backlogs ---- */

static void raise_format_level(void)
{
    scene_put(cluster, "first", value, 1);
    sim_sleep(cluster, 1000);
}

/* The links have 100 and 10 Mbit/s. The follower would need 5 s for the whole burst, and the leader has had no time to
 * mark its link. */
static void a_burst_on_a_slow_link_delays_no_failover(void **state)
{
    enum { NEVER_USED, WAS_FAST, WAS_SLOW, CASES };
    const uint64_t slow = 4 * LINK / 10;
    for (unsigned history = 0; history < CASES; history++) {
        begin(3, 0);
        raise_format_level();
        sim_net_config(cluster->net)->machine_bytes_per_s = 4 * LINK;
        if (history == WAS_SLOW) sim_limit_machine(cluster->net, 2, slow, slow);
        if (history != NEVER_USED) burst(WIDTH);
        sim_sleep(cluster, 10000);
        sim_limit_machine(cluster->net, 2, slow, slow);
        burst(6 * WIDTH);
        sim_server_end(cluster, 1, SIM_POWER_CUT);
        assert_in_range(outage_ms(small_writer(0)), 0, FORECAST_BACKLOG_MAX_MS);
        end(state);
    }
}

static void a_stalled_disk_is_no_backlog(void **state)
{
    begin(3, 0);
    sim_disk_hang(cluster->servers[2].disk, true);
    for (unsigned i = 0; i < 3; i++) sim_limit_machine(cluster->net, i, 30 * LINK, 30 * LINK);
    burst(4 * WIDTH);
    for (unsigned i = 0; i < 100; i++, sim_sleep(cluster, 25)) {
        if (i == 20) sim_disk_hang(cluster->servers[2].disk, false);
        assert_int_equal(survives(), 1);
    }
}

static void full_load_is_no_backlog(void **state)
{
    for (unsigned witness_id = 0; witness_id <= 3; witness_id += 3) {
        begin(3, witness_id);
        raise_format_level();
        for (unsigned i = 0; i < 200; i++, sim_sleep(cluster, 50)) {
            if (i < 3) start(i, bulk_put(), WIDTH);
            assert_int_equal(survives(), 1);
        }
        assert_int_equal(term(), first_term);
        end(state);
    }
}

/* Returns the number of transfers that the witness, server 2, begins until it has handed over. */
static unsigned transfers_by_witness(void)
{
    unsigned transfers = 0;
    struct node_status before = {0}, now;
    for (uint64_t end = sim_ms(cluster) + 30000; sim_leader(cluster) < 0 || sim_leader(cluster) == 2; before = now) {
        assert_true(sim_ms(cluster) < end);
        sim_sleep(cluster, 1);
        sim_status(cluster, 2, &now);
        transfers += now.raft.transferee && !before.raft.transferee;
    }
    return transfers;
}

/* The storage member lacks only a few entries, and has not heard that they are committed. */
static void a_witness_hands_over_only_to_a_member_that_is_ready(void **state)
{
    for (unsigned values = WIDTH; values <= 4 * WIDTH; values += WIDTH) {
        begin(3, 3);
        slow_down(1);
        burst(values);
        sim_server_end(cluster, 0, SIM_POWER_CUT);
        assert_in_range(transfers_by_witness(), 0, 1);
        end(state);
    }
}

#define TEST(name) cmocka_unit_test_teardown(name, end)

static unsigned samples_with_bytes, burst_ms;

/* About once a second, small frames wait for delayed acknowledgements, which the simulated network does not have. */
static uint64_t flow_with_delayed_acks(struct conn *c)
{
    enum { PERIOD_MS = 1010, DELAY_MS = 40 };
    if (sim_ms(cluster) % PERIOD_MS >= DELAY_MS + burst_ms) return 0;
    samples_with_bytes++;
    return sim_ms(cluster) / DELAY_MS;
}

static bool leader_shows_follower_as(const char *word)
{
    char peer[64];
    struct buf status = {0};
    kv_server_status(cluster->servers[0].kv, &status);
    assert_true(status_value(buf_slice(&status), "peer.3", peer, sizeof peer));
    buf_free(&status);
    return strstr(peer, word);
}

static void a_frozen_follower_is_not_heard_through_its_kernel(void **state)
{
    static struct net_ops ops;
    begin(3, 0);
    struct conn *to_follower = node__peer(cluster->servers[0].node, 3)->out;
    ops = *to_follower->ops;
    ops.flow = flow_with_delayed_acks;
    to_follower->ops = &ops;
    sim_pause(cluster->world, 2, true);
    sim_sleep(cluster, 2500);
    for (unsigned i = 0; i < 120; i++, sim_sleep(cluster, 100)) {
        burst_ms = i < 60 ? 0 : 500; /* While clients write, one frame follows another. */
        assert_true(leader_shows_follower_as("silent"));
    }
    assert_true(samples_with_bytes > 0);
}

/* The heartbeats wait behind the entry, so only its progress shows that the follower is there. */
static void a_paused_leader_survives_a_large_write_on_a_slow_link(void **state)
{
    begin(3, 0);
    sim_server_end(cluster, 1, SIM_POWER_CUT); /* With one follower, the entry is not relayed in pieces. */
    struct client *c = start(0, bulk_put(), 1);
    c->stopped = true;
    sim_sleep(cluster, 10000);
    sim_limit_machine(cluster->net, 2, VALUE_BYTES / 4, VALUE_BYTES / 4);
    for (unsigned pause_ms = 200; pause_ms <= 600; pause_ms += 50) {
        const unsigned replies = c->replies;
        struct node *leader = cluster->servers[0].node;
        const uint64_t last = log_last(leader->log);
        kv_call(c->kv, &c->calls[0]);
        while (log_last(leader->log) == last) sim_step(cluster->world);
        sim_pause(cluster->world, 0, true);
        sim_sleep(cluster, pause_ms);
        sim_pause(cluster->world, 0, false);
        /* A real process handles its input before its timers, so the core runs before the link is sampled. */
        node__step(leader, &(struct raft_event){.kind = RAFT_EV_TICK, .now = clock_now(leader->clock)});
        sim_sleep(cluster, 3000);
        assert_int_equal(c->replies, replies);
        assert_int_equal(term(), first_term);
        assert_true(leader_shows_follower_as("recent"));
        sim_sleep(cluster, 20007);
        assert_int_equal(c->replies, replies + 1);
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(a_slow_leader_hands_over),
        TEST(a_leader_that_was_never_fast_hands_over),
        TEST(a_lossy_leader_hands_over_even_when_idle),
        TEST(full_load_changes_nothing),
        TEST(a_leader_whose_link_is_full_of_reads_stays),
        TEST(equally_slow_links_change_nothing),
        TEST(a_slow_follower_is_named_and_not_counted),
        TEST(a_black_hole_for_large_packets_is_a_failure),
        TEST(an_idle_cluster_finds_a_black_hole),
        TEST(the_member_that_reaches_all_leads),
        TEST(a_follower_that_fails_and_returns_changes_nothing),
        TEST(a_slow_witness_delays_no_failover),
        TEST(a_witness_stands_in_for_a_slow_follower),
        TEST(a_slow_follower_delays_no_failover),
        TEST(small_writes_pass_large_ones_beside_a_witness),
        TEST(a_mount_hears_of_the_new_leader),
        TEST(a_mount_reaches_the_leader_through_a_follower),
        TEST(only_a_member_may_name_a_client),
        TEST(reads_avoid_a_slow_disk),
        TEST(reads_avoid_a_witness),
        TEST(a_burst_on_a_slow_link_delays_no_failover),
        TEST(a_frozen_follower_is_not_heard_through_its_kernel),
        TEST(a_paused_leader_survives_a_large_write_on_a_slow_link),
        TEST(a_stalled_disk_is_no_backlog),
        TEST(full_load_is_no_backlog),
        TEST(a_witness_hands_over_only_to_a_member_that_is_ready),
    };
    const char *first_seed = getenv("QFS_SEED");
    if (first_seed) seed = strtoull(first_seed, NULL, 10);
    if (argc > 1) cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
