/* test_sim_cow.c - full copy-on-write disks, which refuse even the writes to preallocated files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "sim/scene.h"

enum { SEEDS = 4, VALUE_BYTES = 20000, WAIT_MS = 30000 };

static uint8_t value[VALUE_BYTES];

static int ask(struct sim_cluster *c, enum kv_code code, const char *key)
{
    return scene_ask(c, &(struct kv_op){.code = code, .name = slice_str(key)});
}

static void expect_recovery(struct sim_server *s)
{
    struct sim_disk_stats stats;
    sim_disk_stats(s->disk, &stats);
    assert_true(stats.nospace > 0);
    assert_true(sim_wait(s->cluster, scene_caught_up, s, WAIT_MS));
    struct node_status status;
    node_status(s->node, &status);
    assert_false(status.damaged);
}

static void test_others_continue_without_a_full_node(void **state)
{
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        struct sim_options options = scene_options(seed, "one full disk");
        struct sim_cluster *c = scene_with_values(&options, value, sizeof value);
        struct sim_server *s = &c->servers[((unsigned)sim_leader(c) + seed % 2) % 3];
        sim_disk_exhaust(s->disk, true);
        assert_int_equal(ask(c, KV_DELETE, "a"), 0);
        sim_sleep(c, 2000);
        scene_put(c, "d", value, sizeof value);
        sim_server_end(c, s->at, SIM_POWER_CUT);
        sim_server_start(c, s->at);
        sim_sleep(c, 2000);
        assert_false(scene_caught_up(s));
        sim_disk_exhaust(s->disk, false);
        expect_recovery(s);
        sim_cluster_free(c);
    }
}

static void test_reads_continue_while_all_logs_wait(void **state)
{
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        struct sim_options options = scene_options(seed, "three full disks");
        struct sim_cluster *c = scene_with_values(&options, value, sizeof value);
        for (unsigned i = 0; i < 3; i++) sim_disk_exhaust(c->servers[i].disk, true);
        sim_sleep(c, 2 * (uint64_t)WAIT_MS); /* the expiry of sessions adds entries */
        assert_int_equal(ask(c, KV_GET, "a"), 0);
        for (unsigned i = 0; i < 3; i++) sim_disk_exhaust(c->servers[i].disk, false);
        sim_sleep(c, 3000);
        scene_put(c, "d", value, sizeof value);
        for (unsigned i = 0; i < 3; i++) expect_recovery(&c->servers[i]);
        sim_cluster_free(c);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_others_continue_without_a_full_node),
        cmocka_unit_test(test_reads_continue_while_all_logs_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
