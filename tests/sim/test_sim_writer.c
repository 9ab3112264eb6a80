/* The leadership follows a lone writer (raft/node/lone_writer.h). Most cases show that an obstacle prevents the move,
 * and then that the move happens without it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "kv/client/client.h"
#include "kv/lock/table.h"
#include "kv/server/server.h"
#include "raft/handover.h"
#include "raft/links.h"
#include "raft/node/lone_writer.h"
#include "raft/node/node_priv.h"
#include "sim/scene.h"

#define CLIENTS_MAX 24u
#define NO_HOST     SIM_SERVERS_MAX
#define BUSY_MS     10u   /* between two changes of a busy writer */
#define MOVE_MS     5000u /* A move needs two whole seconds and a trial. */

/* A client that repeats one operation. */
struct client {
    struct kv_client *kv;
    unsigned proc;
    struct kv_call call;
    struct kv_op op;
    uint64_t every_ms; /* 0: it rests */
    uint64_t sent_at, longest_ns, replies;
    bool waits;
    struct kv_reply last; /* without its data */
};

static struct sim_cluster *cluster;
static struct client clients[CLIENTS_MAX];
static unsigned nclients;
static unsigned first, heir, third; /* the first leader, the writer's host, and another server */
static uint64_t first_term;

static struct kv_server *leader(void)
{
    assert_true(sim_leader(cluster) >= 0);
    return cluster->servers[sim_leader(cluster)].kv;
}

static struct sim_options options(uint64_t seed)
{
    struct sim_options o = scene_options(seed, "writer");
    o.trusts_claims = true;
    return o;
}

static void start_servers(void)
{
    sim_start_all(cluster);
    sim_sleep(cluster, 4000);
    first = (unsigned)sim_leader(cluster);
    heir = (first + 1) % cluster->opt.n;
    third = (first + 2) % cluster->opt.n;
    first_term = leader()->term;
}

static void begin_with(struct sim_options o)
{
    cluster = sim_cluster_new(&o);
    start_servers();
}

static void begin(void) { begin_with(options(1)); }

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
    c->last = *reply;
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
    static const char keys[CLIENTS_MAX] = "abcdefghijklmnopqrstuvwx";
    const struct kv_op op = {KV_APPEND, .name = slice_of(keys + nclients, 1), .data = slice_str("x")};
    return start(host, op, every_ms);
}

static struct client *reader(unsigned host, uint64_t every_ms)
{
    return start(host, (struct kv_op){KV_GETATTR, .ino = FS_ROOT_INO}, every_ms);
}

static void ask(struct client *c, struct kv_op op)
{
    c->op = op;
    send_call(c);
    run(100);
    assert_false(c->waits);
}

static void expect_stay(uint64_t ms)
{
    const uint64_t term = leader()->term;
    run(ms);
    assert_int_equal(leader()->term, term);
}

static void expect_move(unsigned to, uint64_t ms)
{
    const uint64_t term = leader()->term;
    assert_int_not_equal(sim_leader(cluster), to);
    for (uint64_t i = 0; i < ms && sim_leader(cluster) != (int)to; i++) run(1);
    run(100);
    assert_int_equal(sim_leader(cluster), to);
    assert_int_equal(leader()->term, term + 1);
}

/* Starts a lone writer on the heir's machine, which must not get the leadership. */
static void expect_obstacle(void)
{
    const struct client *c = writer(heir, BUSY_MS);
    expect_stay(MOVE_MS);
    assert_true(c->replies > 3 * LONE_BUSY_CHANGES);
}

static void expect_move_without_it(void) { expect_move(heir, 4 * MOVE_MS); }

static void administered(struct kv_admin_call *call, int err, struct slice text) { *(int *)call->arg = err; }

static int administer(enum kv_admin_what what, uint64_t id)
{
    int err = 1;
    struct kv_admin_call call = {.what = what, .id = id, .wait_ms = 5000, .done = administered, .arg = &err};
    snprintf(call.addr, sizeof call.addr, "%s", leader()->config.listen);
    kv_admin(sim_net_door(cluster->net, SIM_CLIENT_PROC), sim_clock(cluster->world, SIM_CLIENT_PROC), &call);
    assert_true(sim_wait(cluster, scene_answered, &err, 10000));
    return err;
}

static void cut(unsigned a, unsigned b)
{
    sim_cut(cluster->net, a, b, true);
    sim_cut(cluster->net, b, a, true);
}

static bool is_moving(void *arg) { return node_awaits_heir(cluster->servers[first].node); }

/* Returns at the very moment at which the first leader begins the transfer. */
static void await_transfer(void)
{
    for (unsigned ms = 0; !sim_wait(cluster, is_moving, NULL, 1); ms++) {
        assert_true(ms < 4 * MOVE_MS);
        for (struct client *c = clients; c < clients + nclients; c++)
            if (ms % BUSY_MS < 6 && !c->waits) send_call(c);
    }
}

/* For obstacles that the nodes would forget unless `renew` kept them up. */
static void expect_renewed_obstacle(void (*renew)(void))
{
    writer(heir, BUSY_MS);
    for (unsigned i = 0; i < MOVE_MS; i++) {
        renew();
        expect_stay(1);
    }
    expect_move_without_it();
}

/* ---- the move ---- */

/* A repeated transaction could have lost the values that it has read. */
static void the_move_begins_while_no_change_is_in_flight(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct node_status status;
        struct sim_options o = options(seed);
        o.net.delay_min = 50 * NS_PER_US;
        o.net.delay_max = 400 * NS_PER_US;
        begin_with(o);
        while (nclients < 3) writer(heir, 0);
        await_transfer();
        sim_status(cluster, first, &status);
        assert_int_equal(status.raft.applied, status.raft.last);
        end(NULL);
    }
}

static bool has_change_in_flight(void *arg)
{
    struct node_status status;
    sim_status(cluster, first, &status);
    return status.raft.applied < status.raft.last;
}

/* During the trial, each change of the writer arrives just after another client's. The first that comes alone moves
 * the leadership, which shows that nothing else was missing. */
static void the_move_waits_for_the_change_of_another_client(void **state)
{
    struct sim_options o = options(1);
    o.net.delay_min = o.net.delay_max = 100 * NS_PER_US;
    begin_with(o);
    struct client *other = writer(NO_HOST, 0), *c = writer(heir, BUSY_MS);
    for (unsigned ms = 0; !node__handover_has_trial(cluster->servers[first].node); run(1)) assert_true(++ms < MOVE_MS);
    for (unsigned round = 0; round < 50; round++) {
        sim_sleep(cluster, BUSY_MS);
        assert_false(other->waits || c->waits);
        send_call(other);
        assert_true(sim_wait(cluster, has_change_in_flight, NULL, BUSY_MS));
        send_call(c);
        assert_false(sim_wait(cluster, is_moving, NULL, 1));
    }
    sim_sleep(cluster, BUSY_MS);
    send_call(c);
    assert_true(sim_wait(cluster, is_moving, NULL, 1));
}

static void a_move_pauses_other_clients_for_a_few_milliseconds(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct sim_options o = options(seed);
        o.n = seed % 2 ? 3 : 5;
        begin_with(o);
        writer(heir, BUSY_MS);
        reader(NO_HOST, 1);
        writer(third, 500);
        run(500);
        for (struct client *c = clients; c < clients + nclients; c++) c->longest_ns = 0;
        expect_move(heir, MOVE_MS);
        expect_stay(1000);
        for (struct client *c = clients; c < clients + nclients; c++) assert_in_range(c->longest_ns, 1, 5 * NS_PER_MS);
        assert_true(conn_local(clients[0].kv->conn));
        end(NULL);
    }
}

static void a_pin_lasts_until_it_is_removed_or_another_member_leads(void **state)
{
    begin();
    assert_int_equal(administer(KV_ADMIN_TRANSFER, first + 1), -EALREADY);
    expect_obstacle();
    assert_int_equal(administer(KV_ADMIN_UNPIN, 0), 0);
    expect_move_without_it();

    assert_int_equal(administer(KV_ADMIN_TRANSFER, heir + 1), -EALREADY);
    assert_true(node_is_pinned(leader()->node));
    sim_disk_hang(cluster->servers[heir].disk, true);
    run(3000);
    assert_int_not_equal(sim_leader(cluster), heir);
    sim_disk_hang(cluster->servers[heir].disk, false);
    run(1000);
    node_transfer(leader()->node, heir + 1);
    run(100);
    assert_int_equal(sim_leader(cluster), heir);
    assert_false(node_is_pinned(leader()->node));
}

/* ---- other writers ---- */

static void a_slow_writer_or_a_small_majority_moves_nothing(void **state)
{
    begin();
    struct client *c = writer(heir, 50);
    expect_stay(MOVE_MS);
    c->every_ms = BUSY_MS;
    struct client *other = writer(NO_HOST, 50);
    expect_stay(MOVE_MS);
    other->every_ms = 0;
    expect_move_without_it();
}

static void two_busy_writers_keep_the_leader_for_five_minutes(void **state)
{
    begin();
    struct client *other = writer(third, 2 * BUSY_MS), *c = writer(heir, BUSY_MS);
    expect_stay(MOVE_MS);
    other->every_ms = 0;
    expect_stay(MOVE_MS);
    c->every_ms = 0;
    sim_sleep(cluster, LONE_CALM_NS / NS_PER_MS);
    c->every_ms = BUSY_MS;
    expect_move_without_it();
}

static void a_writer_on_the_leaders_machine_keeps_it_between_its_bursts(void **state)
{
    begin();
    struct client *local = writer(first, BUSY_MS);
    expect_stay(2000);
    local->every_ms = 0;
    run(2000);
    expect_obstacle();
}

/* The new leader has seen none of the first writer's changes. */
static void a_new_leader_does_not_follow_the_next_writer(void **state)
{
    begin();
    struct client *c = writer(heir, BUSY_MS);
    while (sim_leader(cluster) != (int)heir && c->replies < 1000) run(1);
    c->every_ms = 0;
    run(2000);
    assert_int_equal(sim_leader(cluster), heir);
    writer(third, BUSY_MS);
    expect_stay(MOVE_MS);
}

/* Two machines take turns for a day, each for a minute, so far apart that each of them looks like a lone writer. */
static void moves_between_rare_jobs_die_down(void **state)
{
    struct lone_writer nodes[3] = {0};
    uint64_t leads = 1, moves = 0;
    for (uint64_t second = 1; second < UINT64_C(24) * 3600; second++) {
        const uint64_t now = second * NS_PER_S, writes = 1 + second / 420 % 2;
        for (unsigned i = 0; second % 420 < 60 && i < LONE_BUSY_CHANGES; i++)
            lone_writer_count(&nodes[leads], writes == leads ? 0 : writes);
        for (struct lone_writer *w = nodes + 1; w < nodes + 3; w++) {
            lone_writer_set_leader(w, leads, now);
            if (!lone_writer_tick(w, now)) continue;
            lone_writer_begin_trial(w, writes, now);
            while (!lone_writer_passed(w)) lone_writer_sample(w, true);
            leads = lone_writer_move(w, now);
            moves++;
        }
    }
    assert_in_range(moves, 2, 20); /* of 205 turns */
}

/* ---- members that should not lead ---- */

static void members_on_one_machine_keep_their_leader(void **state)
{
    for (unsigned servers = 2; servers <= 3; servers++) {
        struct sim_options o = options(1);
        o.n = servers;
        cluster = sim_cluster_new(&o);
        for (unsigned i = 1; i < servers; i++) sim_share_machine(cluster->net, i, 0);
        start_servers();
        expect_obstacle();
        end(NULL);
    }
}

static void members_that_share_the_writers_address_do_not_lead(void **state)
{
    const struct sim_options o = options(1);
    cluster = sim_cluster_new(&o);
    sim_share_machine(cluster->net, 2, 1);
    start_servers();
    node_transfer(leader()->node, 1);
    run(2000);
    assert_int_equal(sim_leader(cluster), 0);
    assert_int_equal(administer(KV_ADMIN_UNPIN, 0), 0);
    heir = 1;
    expect_obstacle();
}

static void a_witness_does_not_lead(void **state)
{
    struct sim_options o = options(1);
    o.witness = 3;
    begin_with(o);
    assert_int_not_equal(first, 2);
    heir = 2;
    expect_obstacle();
}

static void a_member_of_the_previous_release_prevents_moves(void **state)
{
    struct sim_options o = options(1);
    o.node.level = LEVEL_FLOOR;
    begin_with(o);
    assert_int_equal(leader()->store->level, LEVEL_FLOOR);
    expect_obstacle();
}

static void a_distant_member_does_not_lead(void **state)
{
    begin();
    sim_slow_way(cluster->net, heir, first, 5 * NS_PER_MS);
    expect_obstacle();
    sim_heal(cluster->net);
    expect_move_without_it();
}

static void a_member_whose_disk_is_slow_or_hangs_does_not_lead(void **state)
{
    begin();
    struct sim_disk *disk = cluster->servers[heir].disk;
    sim_disk_slow(disk, 30);
    expect_obstacle();
    sim_disk_slow(disk, 1);
    sim_disk_hang(disk, true);
    expect_stay(MOVE_MS);
    assert_in_range(clients[0].longest_ns, 1, 50 * NS_PER_MS);
    sim_disk_hang(disk, false);
    expect_move_without_it();
}

static void stall_reads(void)
{
    struct node *node = cluster->servers[heir].node;
    links_penalize(node_links(node), heir + 1, LINKS_DISK, clock_now(node->clock));
}

static void a_member_whose_reads_stall_does_not_lead(void **state)
{
    begin();
    expect_renewed_obstacle(stall_reads);
}

/* The simulated network slows down only whole machines, so this forges the heir's row of the link table. */
static void report_slow_link(void)
{
    struct buf row = {0};
    put_u64(&row, 0);
    buf_append(&row, (uint8_t[]){0, 0, 2}, 3);
    for (unsigned i = 0; i < 2; i++) {
        put_u64(&row, 1 + (i ? third : first));
        put_u64(&row, 0);
        buf_append(&row, (uint8_t[]){i ? LINK_SLOW : LINK_OK, 1}, 2);
    }
    assert_true(links_receive_row(node_links(cluster->servers[first].node), heir + 1, buf_slice(&row)));
    buf_free(&row);
}

static void a_member_with_one_slow_link_does_not_lead(void **state)
{
    begin();
    expect_renewed_obstacle(report_slow_link);
}

static void suspect_clone(void)
{
    struct node_clones *clones = &node__peer(cluster->servers[first].node, heir + 1)->clones;
    clones->signs = CLONE_SIGNS;
    clones->sign_at = clock_now(cluster->servers[first].node->clock);
}

static void a_member_that_may_have_a_clone_does_not_lead(void **state)
{
    begin();
    expect_renewed_obstacle(suspect_clone);
}

static void a_member_with_little_space_does_not_lead(void **state)
{
    struct sim_options o = options(1);
    o.disk.capacity = 64 * MIB;
    begin_with(o);
    sim_disk_occupy(cluster->servers[heir].disk, 48 * MIB);
    expect_obstacle();
    sim_disk_occupy(cluster->servers[heir].disk, 0);
    expect_move_without_it();
}

static void a_member_that_is_being_removed_does_not_lead(void **state)
{
    begin();
    struct client *admin = reader(NO_HOST, 0);
    run(100);
    ask(admin, (struct kv_op){.code = KV_MEMBER_DRAIN, .ino = heir + 1, .flags = 1});
    expect_obstacle();
    ask(admin, (struct kv_op){.code = KV_MEMBER_DRAIN, .ino = heir + 1});
    expect_move_without_it();
}

static void a_member_that_is_cut_from_another_does_not_lead(void **state)
{
    begin();
    cut(heir, third);
    run(3000);
    expect_obstacle();
    sim_heal(cluster->net);
    expect_move_without_it();
}

static void nothing_moves_while_a_member_is_away(void **state)
{
    begin();
    sim_server_end(cluster, third, SIM_POWER_CUT);
    expect_obstacle();
    sim_server_start(cluster, third);
    expect_move_without_it();
}

/* The heir is cut off, or its disk hangs, just when it is told to take over. */
static void a_failed_move_loses_nothing_and_is_not_repeated(void **state)
{
    for (unsigned hangs = 0; hangs < 2; hangs++) {
        struct sim_options o = options(1);
        o.net.delay_min = o.net.delay_max = 300 * NS_PER_US;
        begin_with(o);
        struct client *c = writer(heir, BUSY_MS);
        await_transfer();
        if (hangs)
            sim_disk_hang(cluster->servers[heir].disk, true);
        else
            cut(first, heir);
        const uint64_t before = c->replies;
        run(1000);
        assert_true(c->replies > before);
        assert_int_not_equal(sim_leader(cluster), heir);
        if (hangs)
            sim_disk_hang(cluster->servers[heir].disk, false);
        else
            sim_heal(cluster->net);
        sim_sleep(cluster, 15000);
        expect_stay(MOVE_MS);
        end(NULL);
    }
}

/* ---- clients that a move would delay ---- */

static void a_crowd_of_clients_prevents_the_move(void **state)
{
    begin();
    while (nclients < 20) reader(NO_HOST, 500);
    expect_obstacle();
    for (unsigned i = 0; i < 10; i++) {
        clients[i].every_ms = 0;
        sim_kill(cluster->world, clients[i].proc);
    }
    expect_move_without_it();
}

static void a_forwarded_client_prevents_the_move(void **state)
{
    begin();
    struct client *c = reader(NO_HOST, 100);
    cut(c->proc, first);
    run(8000);
    assert_true(c->kv->protocol.forwarded);
    expect_obstacle();
    c->every_ms = 0;
    sim_kill(cluster->world, c->proc);
    expect_move_without_it();
}

static void a_backup_prevents_the_move(void **state)
{
    begin();
    struct client *c = start(NO_HOST, (struct kv_op){.code = KV_SNAPSHOT_OPEN}, 0);
    expect_obstacle();
    assert_int_equal(leader()->store->local.pins.n, 1);
    ask(c, (struct kv_op){.code = KV_SESSION_CLOSE});
    expect_move_without_it();
}

/* The holder never polls, like a mount whose machine has failed. */
static void a_silent_lock_holder_prevents_the_move(void **state)
{
    struct buf lock = {0};
    begin();
    struct client *c = writer(NO_HOST, 0);
    run(100);
    kv__lock_encode(&(struct kv_lock){.type = KV_LOCK_EXCLUSIVE, .last = KV_LOCK_EOF, .id = 1}, &lock);
    ask(c, (struct kv_op){.code = KV_LOCK, .ino = c->last.attr.ino, .mode = LOCK_SET, .data = buf_slice(&lock)});
    buf_free(&lock);
    run(2000);
    expect_obstacle();
    ask(c, (struct kv_op){.code = KV_SESSION_CLOSE});
    expect_move_without_it();
}

/* The holder never answers the recall, so the reader waits until the lease is revoked. */
static void a_call_that_waits_for_a_lease_prevents_the_move(void **state)
{
    struct buf request = {0};
    begin();
    struct client *holder = writer(NO_HOST, 0);
    run(100);
    const uint64_t ino = holder->last.attr.ino;
    kv_lease_request_encode(&(struct kv_lease_request){.ino = ino, .level = KV_LEASE_EXCLUSIVE}, &request);
    ask(holder, (struct kv_op){.code = KV_LEASE_OPEN, .flags = KV_LEASE_WRITEBACK});
    ask(holder, (struct kv_op){.code = KV_LEASE_ACQUIRE, .off = holder->last.off, .data = buf_slice(&request)});
    buf_free(&request);
    const struct client *c = start(NO_HOST, (struct kv_op){KV_GETATTR, .ino = ino}, 0);
    expect_obstacle();
    assert_true(c->waits);
    expect_move_without_it();
    assert_in_range(c->longest_ns, 9 * NS_PER_S, 11 * NS_PER_S);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, end)
    const struct CMUnitTest tests[] = {
        TEST(the_move_begins_while_no_change_is_in_flight),
        TEST(the_move_waits_for_the_change_of_another_client),
        TEST(a_move_pauses_other_clients_for_a_few_milliseconds),
        TEST(a_pin_lasts_until_it_is_removed_or_another_member_leads),
        TEST(a_slow_writer_or_a_small_majority_moves_nothing),
        TEST(two_busy_writers_keep_the_leader_for_five_minutes),
        TEST(a_writer_on_the_leaders_machine_keeps_it_between_its_bursts),
        TEST(a_new_leader_does_not_follow_the_next_writer),
        TEST(moves_between_rare_jobs_die_down),
        TEST(members_on_one_machine_keep_their_leader),
        TEST(members_that_share_the_writers_address_do_not_lead),
        TEST(a_witness_does_not_lead),
        TEST(a_member_of_the_previous_release_prevents_moves),
        TEST(a_distant_member_does_not_lead),
        TEST(a_member_whose_disk_is_slow_or_hangs_does_not_lead),
        TEST(a_member_whose_reads_stall_does_not_lead),
        TEST(a_member_with_one_slow_link_does_not_lead),
        TEST(a_member_that_may_have_a_clone_does_not_lead),
        TEST(a_member_with_little_space_does_not_lead),
        TEST(a_member_that_is_being_removed_does_not_lead),
        TEST(a_member_that_is_cut_from_another_does_not_lead),
        TEST(nothing_moves_while_a_member_is_away),
        TEST(a_failed_move_loses_nothing_and_is_not_repeated),
        TEST(a_crowd_of_clients_prevents_the_move),
        TEST(a_forwarded_client_prevents_the_move),
        TEST(a_backup_prevents_the_move),
        TEST(a_silent_lock_holder_prevents_the_move),
        TEST(a_call_that_waits_for_a_lease_prevents_the_move),
    };
    if (getenv("QFS_ONLY")) cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
