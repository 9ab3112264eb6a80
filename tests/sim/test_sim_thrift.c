/* Nodes that share a disk: only the nodes that a commit needs write each small entry at once. */
#include "tests/sim/cache_rig.h"

#include <stdlib.h>

#include "raft/node/thrift.h"

#define NODES 3u
#define PUTS  100u

static struct node_status status_of(const struct rig *r, unsigned i)
{
    struct node_status status;
    sim_status(r->cluster, i, &status);
    return status;
}

static void start(struct rig *r, uint32_t sharers)
{
    rig_start(r, false, 0);
    sim_end_all(r->cluster, SIM_KILLED);
    r->cluster->opt.node.log.sharers = sharers;
    sim_start_all(r->cluster);
    rig_put(&r->kv, "key", "first");
    sim_sleep(r->cluster, 500);
}

/* Stores how many log writes each node made, and returns how many puts took THRIFT_NS or longer. */
static unsigned put_many(struct rig *r, uint64_t writes[NODES])
{
    unsigned slow = 0;
    for (unsigned i = 0; i < NODES; i++) writes[i] = status_of(r, i).log.batches;
    for (unsigned i = 0; i < PUTS; i++) {
        rig_put(&r->kv, "key", "value");
        slow += r->kv.took_ns >= THRIFT_NS;
        assert_true(r->kv.took_ns < 2 * THRIFT_NS);
    }
    for (unsigned i = 0; i < NODES; i++) writes[i] = status_of(r, i).log.batches - writes[i];
    return slow;
}

static unsigned idlest(const uint64_t writes[NODES])
{
    unsigned best = 0;
    for (unsigned i = 1; i < NODES; i++)
        if (writes[i] < writes[best]) best = i;
    return best;
}

static void nodes_with_their_own_disks_write_every_entry(void **state)
{
    struct rig r;
    uint64_t writes[NODES];
    start(&r, 0);
    assert_int_equal(put_many(&r, writes), 0);
    assert_in_range(writes[idlest(writes)], PUTS * 3 / 4, PUTS);
    rig_stop(&r);
}

static void one_follower_writes_in_batches_and_catches_up(void **state)
{
    struct rig r;
    uint64_t writes[NODES];
    start(&r, NODES);
    assert_int_equal(put_many(&r, writes), 0);
    unsigned trailing = idlest(writes);
    assert_in_range(writes[trailing], 1, PUTS / 3);
    sim_sleep(r.cluster, 2 * THRIFT_NS / NS_PER_MS);
    assert_int_equal(status_of(&r, trailing).raft.persisted, status_of(&r, (unsigned)sim_leader(r.cluster)).raft.last);
    rig_stop(&r);
}

static void a_frozen_follower_delays_one_commit(void **state)
{
    struct rig r;
    uint64_t writes[NODES];
    start(&r, NODES);
    put_many(&r, writes);
    unsigned trailing = idlest(writes);
    unsigned chosen = 0 + 1 + 2 - trailing - (unsigned)sim_leader(r.cluster);
    sim_sleep(r.cluster, 50);
    sim_pause(r.cluster->world, chosen, true);
    assert_int_equal(put_many(&r, writes), 1);
    assert_int_equal(writes[trailing], PUTS);
    sim_pause(r.cluster->world, chosen, false);
    rig_stop(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nodes_with_their_own_disks_write_every_entry),
        cmocka_unit_test(one_follower_writes_in_batches_and_catches_up),
        cmocka_unit_test(a_frozen_follower_delays_one_commit),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
