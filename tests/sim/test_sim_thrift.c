/* A stream of small entries: only the nodes that a commit needs write each entry at once (raft/node/thrift.h). */
#include "tests/sim/cache_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "raft/log/space/drop.h"
#include "raft/node/node_priv.h"

#define NODES    3u
#define PUTS     100u
#define BATCH_MS 25u
#define FAR_NS   (400 * NS_PER_US) /* more than the delays of the network and the disks vary */

/* The follower `far` has a longer way to the leader, so it gets the batches. */
struct scene {
    struct rig rig;
    struct sim_cluster *cluster;
    unsigned leader, near, far;
    unsigned puts;
    char value[16];
};

struct stream {
    uint64_t writes[NODES];
    unsigned slow;    /* puts that took THRIFT_NS or longer */
    uint64_t took_ns; /* all puts together */
    uint64_t lag;     /* the most committed entries that `far` has lacked */
};

static struct node_status status_of(const struct scene *s, unsigned i)
{
    struct node_status status = {0};
    if (sim_server_up(s->cluster, i)) sim_status(s->cluster, i, &status);
    return status;
}

static uint64_t lag_of(const struct scene *s, unsigned i)
{
    const uint64_t commit = status_of(s, s->leader).raft.commit;
    return commit - min_u64(commit, status_of(s, i).raft.persisted);
}

static void put(struct scene *s)
{
    unsigned copies = 0;
    snprintf(s->value, sizeof s->value, "%u", ++s->puts);
    rig_put(&s->rig.kv, "key", s->value);
    for (unsigned i = 0; i < NODES; i++) copies += lag_of(s, i) == 0;
    assert_in_range(copies, 2, NODES);
}

static struct stream put_many(struct scene *s, uint64_t pause_ms)
{
    struct stream stream = {0};
    for (unsigned i = 0; i < NODES; i++) stream.writes[i] = status_of(s, i).log.batches;
    for (unsigned i = 0; i < PUTS; i++) {
        if (pause_ms) sim_sleep(s->cluster, pause_ms);
        put(s);
        assert_in_range(s->rig.kv.took_ns, 0, THRIFT_NS + 3 * NS_PER_MS);
        stream.slow += s->rig.kv.took_ns >= THRIFT_NS;
        stream.took_ns += s->rig.kv.took_ns;
        stream.lag = max_u64(stream.lag, lag_of(s, s->far));
    }
    for (unsigned i = 0; i < NODES; i++) stream.writes[i] = status_of(s, i).log.batches - stream.writes[i];
    return stream;
}

static void start(struct scene *s)
{
    *s = (struct scene){0};
    rig_start_mounts(&s->rig, (struct cache_config){0}, (struct cache_config){0}, LEVEL_NEWEST);
    s->cluster = s->rig.cluster;
    s->leader = (unsigned)sim_leader(s->cluster);
    s->near = (s->leader + 1) % NODES;
    s->far = (s->leader + 2) % NODES;
    put(s);
    sim_sleep(s->cluster, 1500);
    assert_int_equal(sim_leader(s->cluster), s->leader);
    sim_slow_way(s->cluster->net, s->leader, s->far, FAR_NS);
}

/* Returns while the leader holds a batch for `far`. */
static void start_stream(struct scene *s)
{
    start(s);
    for (unsigned i = 0; i < 10; i++) put(s);
    assert_true(lag_of(s, s->far) >= 5);
}

/* ---- batches ---- */

static void one_follower_writes_in_batches_and_catches_up(void **state)
{
    struct scene s;
    start(&s);
    const struct stream stream = put_many(&s, 0);
    assert_int_equal(stream.slow, 0);
    assert_int_equal(stream.writes[s.near], PUTS);
    assert_in_range(stream.writes[s.far], 2, PUTS / 10);
    sim_sleep(s.cluster, THRIFT_NS / NS_PER_MS + 1);
    assert_int_equal(lag_of(&s, s.far), 0);
    rig_stop(&s.rig);
}

static void a_batch_is_limited_in_time(void **state)
{
    enum { PAUSE_MS = 3 };
    struct scene s;
    start(&s);
    assert_in_range(put_many(&s, PAUSE_MS).lag, 3, BATCH_MS / PAUSE_MS + 1);
    rig_stop(&s.rig);
}

static void a_batch_is_limited_in_entries(void **state)
{
    struct scene s;
    start(&s);
    sim_net_config(s.cluster->net)->delay_min = sim_net_config(s.cluster->net)->delay_max = NS_PER_US;
    assert_in_range(put_many(&s, 0).lag, 40, 64);
    rig_stop(&s.rig);
}

static void a_batch_is_limited_in_bytes(void **state)
{
    static char value[4 * KIB];
    struct scene s;
    uint64_t lag = 0;
    start(&s);
    for (unsigned i = 0; i < 30; i++) {
        memset(value, 'A' + (int)i, sizeof value - 1);
        rig_put(&s.rig.kv, "key", value);
        lag = max_u64(lag, lag_of(&s, s.far));
    }
    assert_in_range(lag, 4, 12);
    rig_stop(&s.rig);
}

/* A tight disk keeps no log behind its checkpoint. */
static void a_checkpoint_drops_no_entry_of_a_batch(void **state)
{
    struct scene s;
    start_stream(&s);
    struct node *leader = s.cluster->servers[s.leader].node;
    for (unsigned trims = 0; trims < 3;) {
        const uint64_t first = log_first(leader->log);
        log_make_room(leader->log);
        put(&s);
        trims += log_first(leader->log) > first;
        assert_false(node__peer(leader, s.far + 1)->snap.active);
        assert_in_range(s.puts, 0, 100 * PUTS);
    }
    rig_stop(&s.rig);
}

static void an_entry_after_a_pause_waits_only_on_a_shared_disk(void **state)
{
    for (uint32_t sharers = 0; sharers <= NODES; sharers += NODES) {
        struct scene s;
        start(&s);
        s.cluster->servers[s.leader].node->cfg.log.sharers = sharers;
        put(&s);
        sim_sleep(s.cluster, 2);
        assert_int_equal(lag_of(&s, s.far) + lag_of(&s, s.near), sharers ? 1 : 0);
        rig_stop(&s.rig);
    }
}

static void a_witness_is_not_relied_on(void **state)
{
    struct scene s;
    start(&s);
    sim_server_end(s.cluster, s.near, SIM_KILLED);
    s.cluster->servers[s.near].witness = true;
    sim_server_start(s.cluster, s.near);
    sim_sleep(s.cluster, 2500);
    assert_true(node__peer(s.cluster->servers[s.leader].node, s.near + 1)->report.witness);
    assert_in_range(put_many(&s, 1).lag, 0, 1);
    rig_stop(&s.rig);
}

/* ---- faults ---- */

static void freeze(struct scene *s) { sim_pause(s->cluster->world, s->near, true); }
static void kill_process(struct scene *s) { sim_server_end(s->cluster, s->near, SIM_KILLED); }
static void cut_power(struct scene *s) { sim_server_end(s->cluster, s->near, SIM_POWER_CUT); }
static void isolate(struct scene *s) { sim_isolate(s->cluster, s->near, true); }
static void cut_replies(struct scene *s) { sim_cut(s->cluster->net, s->near, s->leader, true); }
static void slow_link(struct scene *s) { sim_slow_way(s->cluster->net, s->leader, s->near, 30 * NS_PER_MS); }
static void hang_disk(struct scene *s) { sim_disk_hang(s->cluster->servers[s->near].disk, true); }
static void hang_leaders_disk(struct scene *s) { sim_disk_hang(s->cluster->servers[s->leader].disk, true); }

static void a_fault_of_a_needed_node_delays_one_commit(void **state)
{
    void (*const faults[])(struct scene *) = {freeze,      kill_process, cut_power, isolate,
                                              cut_replies, slow_link,    hang_disk, hang_leaders_disk};
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
        struct scene s;
        start_stream(&s);
        faults[i](&s);
        const struct stream stream = put_many(&s, 0);
        assert_in_range(stream.slow, faults[i] != kill_process, 1);
        assert_in_range(stream.writes[s.far], PUTS, PUTS + 1);
        sim_pause(s.cluster->world, s.near, false);
        rig_stop(&s.rig);
    }
}

/* The writer pauses, so the slower follower has also caught up whenever a new entry comes. */
static void the_quicker_follower_takes_over(void **state)
{
    struct scene s;
    start_stream(&s);
    for (unsigned round = 0; round < 2; round++) {
        const unsigned slow = round ? s.far : s.near, quick = round ? s.near : s.far;
        sim_slow_way(s.cluster->net, s.leader, slow, NS_PER_MS);
        sim_slow_way(s.cluster->net, s.leader, quick, 0);
        const struct stream stream = put_many(&s, 2);
        assert_in_range(stream.writes[quick], PUTS - 10, PUTS + 1);
        assert_in_range(stream.took_ns, 0, PUTS * NS_PER_MS);
    }
    rig_stop(&s.rig);
}

static void every_put_survives_the_loss_of_any_node(void **state)
{
    for (unsigned lost = 0; lost < NODES; lost++) {
        struct scene s;
        start_stream(&s);
        sim_end_all(s.cluster, SIM_POWER_CUT);
        for (unsigned i = 0; i < NODES; i++)
            if (i != lost) sim_server_start(s.cluster, i);
        assert_string_equal(rig_get(&s.rig.kv, "key"), s.value);
        rig_stop(&s.rig);
    }
}

static void a_transfer_does_not_wait_for_a_batch(void **state)
{
    struct scene s;
    start_stream(&s);
    node_transfer(s.cluster->servers[s.leader].node, s.far + 1);
    sim_sleep(s.cluster, THRIFT_NS / NS_PER_MS - 1);
    assert_int_equal(sim_leader(s.cluster), s.far);
    rig_stop(&s.rig);
}

/* ---- reads ---- */

static void reads_beside_the_batched_follower_are_current(void **state)
{
    static char bytes[96 * KIB];
    struct scene s;
    struct party *reader = &s.rig.b;
    start(&s);
    const uint64_t file = rig_make(&s.rig.kv, FS_ROOT_INO, "f", S_IFREG);
    const struct kv_op read = {.code = KV_READ, .ino = file, .len = sizeof bytes};
    struct kv_op write = {.code = KV_WRITE, .ino = file, .data = slice_of(bytes, sizeof bytes)};
    assert_int_equal(rig_call(&s.rig.kv, write), 0);
    sim_share_machine(s.cluster->net, reader->proc, s.far);
    kv_client_read_nearby(reader->client, KV_SMALL_READ);
    sim_sleep(s.cluster, 100);
    write.data.n = 1;
    for (bytes[0] = 1; bytes[0] <= 20; bytes[0]++) {
        assert_int_equal(rig_call(&s.rig.kv, write), 0);
        assert_int_equal(rig_call(reader, read), 0);
        assert_memory_equal(reader->data.p, bytes, sizeof bytes);
    }
    const struct kv_read_stats stale = kv_client_read_stats(reader->client);
    assert_true(stale.fallbacks > 0);
    for (const uint64_t began = sim_ms(s.cluster); sim_ms(s.cluster) < began + BATCH_MS + 3;) put(&s);
    assert_int_equal(rig_call(reader, read), 0);
    assert_int_equal(reader->data.p[0], 20);
    assert_int_equal(kv_client_read_stats(reader->client).local_bytes, stale.local_bytes + sizeof bytes);
    rig_stop(&s.rig);
}

/* The changes are those of backup__tree_open(). A follower serves the backup only once it has applied the pin. */
static void the_batched_follower_learns_of_a_backup_at_once(void **state)
{
    struct scene s;
    start_stream(&s);
    assert_int_equal(rig_call(&s.rig.kv, (struct kv_op){.code = KV_SNAPSHOT_PREPARE}), 0);
    assert_int_equal(rig_call(&s.rig.kv, (struct kv_op){.code = KV_SNAPSHOT_OPEN}), 0);
    const uint64_t pinned = s.rig.kv.reply.index;
    assert_true(status_of(&s, s.far).raft.persisted < pinned);
    assert_int_equal(rig_call(&s.rig.kv, (struct kv_op){.code = KV_RELEASE}), 0);
    sim_sleep(s.cluster, 1);
    assert_in_range(status_of(&s, s.far).raft.applied, pinned, UINT32_MAX);
    rig_stop(&s.rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_follower_writes_in_batches_and_catches_up),
        cmocka_unit_test(a_batch_is_limited_in_time),
        cmocka_unit_test(a_batch_is_limited_in_entries),
        cmocka_unit_test(a_batch_is_limited_in_bytes),
        cmocka_unit_test(a_checkpoint_drops_no_entry_of_a_batch),
        cmocka_unit_test(an_entry_after_a_pause_waits_only_on_a_shared_disk),
        cmocka_unit_test(a_witness_is_not_relied_on),
        cmocka_unit_test(a_fault_of_a_needed_node_delays_one_commit),
        cmocka_unit_test(the_quicker_follower_takes_over),
        cmocka_unit_test(every_put_survives_the_loss_of_any_node),
        cmocka_unit_test(a_transfer_does_not_wait_for_a_batch),
        cmocka_unit_test(reads_beside_the_batched_follower_are_current),
        cmocka_unit_test(the_batched_follower_learns_of_a_backup_at_once),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
