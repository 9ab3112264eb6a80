/* test_sim_scale.c - space returns after deletions, and the cost of maintenance does not grow with the stored data. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "kv/server/space/space.h"
#include "raft/log/log_priv.h"
#include "raft/node/node_priv.h"
#include "sim/scene.h"

enum { SEGMENT = 384 * KIB, VALUE = 24000, LARGE_VALUE = 112000, SETTLE_MS = 5000 };

static uint8_t value[3 * LARGE_VALUE];

static struct sim_cluster *start(void **state, unsigned nodes)
{
    struct sim_options options = scene_short_log(1, "scale", nodes, nodes);
    options.unwatched = true;
    options.defrag = KV_DEFRAG_OFF;
    options.node.log.compact_live_percent = 50;
    *state = scene_with_values(&options, value, LARGE_VALUE);
    return *state;
}

static int teardown(void **state)
{
    sim_cluster_free(*state);
    return 0;
}

static int change(struct sim_cluster *c, enum kv_code code, char prefix, unsigned number, uint32_t bytes)
{
    char key[16];
    snprintf(key, sizeof key, "%c%u", prefix, number);
    return scene_ask(c, &(struct kv_op){.code = code, .name = slice_str(key), .data = slice_of(value, bytes)});
}

static void put_many(struct sim_cluster *c, char prefix, unsigned count, uint32_t bytes)
{
    for (unsigned i = 0; i < count; i++) assert_int_equal(change(c, KV_PUT, prefix, i, bytes), 0);
}

static void put_concurrently(struct sim_cluster *c, unsigned count, uint32_t bytes, unsigned width)
{
    struct series series;
    series_begin(c, &series);
    series_run(c, &series, KV_PUT, slice_of(value, bytes), count, width);
    assert_int_equal(series.refused, 0);
    series_end(c, &series);
}

/* Returns the number of values that were stored before the first refusal. */
static unsigned fill(struct sim_cluster *c, char prefix)
{
    unsigned count = 0;
    int err;
    while ((err = change(c, KV_PUT, prefix, count, VALUE)) == 0) count++;
    assert_int_equal(err, -ENOSPC);
    return count;
}

static unsigned delete_some(struct sim_cluster *c, char prefix, unsigned count, unsigned some, unsigned of)
{
    unsigned deleted = 0;
    for (unsigned i = 0; i < count; i++) {
        if (i % of >= some) continue;
        assert_int_equal(change(c, KV_DELETE, prefix, i, 0), 0);
        deleted++;
    }
    return deleted;
}

static struct log_stats stats(const struct sim_server *s)
{
    struct log_stats st;
    log_stats(s->node->log, &st);
    return st;
}

/* ---- space ---- */

static void deleted_space_shows_in_df(void **state)
{
    struct sim_cluster *c = start(state, 1);
    sim_disk_capacity(c->servers[0].disk, 96 * MIB);
    put_many(c, 'a', 700, LARGE_VALUE);
    fill(c, 'b');
    uint64_t deleted = (uint64_t)delete_some(c, 'a', 700, 1, 3) * LARGE_VALUE;
    sim_sleep(c, 40000);
    assert_in_range(node_room(c->servers[0].node), deleted / 4 * 3, 2 * deleted);
}

/* Compaction starts late and the disks are slow, so the writer has to wait for it. */
static void refill_after_deleting(struct sim_cluster *c, bool leader_is_small)
{
    unsigned leader = (unsigned)sim_leader(c);
    for (unsigned i = 0; i < c->opt.n; i++)
        if ((i == leader) == leader_is_small) sim_disk_capacity(c->servers[i].disk, 14 * MIB);
    for (unsigned i = 0; i < c->opt.n; i++)
        c->servers[i].node->log->cfg.compact_live_percent = 30; /* Padding alone takes a quarter of each segment. */
    unsigned stored = fill(c, 'a');
    for (unsigned i = 0; i < c->opt.n; i++) c->servers[i].node->log->gc.retry_at = sim_now(c->world) + 3600 * NS_PER_S;
    unsigned deleted = delete_some(c, 'a', stored, 2, 5);
    assert_true(deleted > 100);
    for (unsigned i = 0; i < c->opt.n; i++) {
        sim_disk_slow(c->servers[i].disk, 200);
        c->servers[i].node->log->gc.retry_at = 0;
        raft__gc_wake(c->servers[i].node->log);
    }
    sim_sleep(c, 1100); /* Members report once a second. */
    put_concurrently(c, deleted / 4 * 3, VALUE, 7);
}

static void deleted_space_is_writable(void **state) { refill_after_deleting(start(state, 1), true); }

static void deleted_space_of_followers_is_writable(void **state) { refill_after_deleting(start(state, 3), false); }

static void dense_segments_stay_while_there_is_space(void **state)
{
    struct sim_cluster *c = start(state, 1);
    sim_disk_capacity(c->servers[0].disk, 200 * MIB);
    put_many(c, 'a', 89, LARGE_VALUE); /* They fill whole segments. */
    uint64_t moved = stats(c->servers).moved_bytes;
    delete_some(c, 'a', 89, 1, 3);
    sim_sleep(c, 40000);
    assert_int_equal(stats(c->servers).moved_bytes, moved);
}

static void df_follows_a_majority_of_large_disks(void **state)
{
    const uint64_t gib = 1024ull * MIB;
    struct sim_cluster *c = start(state, 3);
    unsigned leader = (unsigned)sim_leader(c);
    sim_disk_capacity(c->servers[leader].disk, 100 * gib);
    sim_disk_capacity(c->servers[(leader + 1) % 3].disk, 4 * gib);
    sim_disk_capacity(c->servers[(leader + 2) % 3].disk, 8 * gib);
    sim_sleep(c, 1000);
    assert_in_range(kv__space_statfs(c->servers[leader].kv).avail, 7 * gib, 8 * gib);
    sim_server_end(c, (leader + 2) % 3, SIM_KILLED);
    sim_sleep(c, 1000);
    assert_in_range(kv__space_statfs(c->servers[leader].kv).avail, 3 * gib, 4 * gib);
}

/* ---- costs ---- */

static void checkpoints_of_a_large_map_add_little_to_writes(void **state)
{
    enum { WRITES = 70 };
    struct sim_cluster *c = start(state, 1);
    struct node *node = c->servers[0].node;
    put_concurrently(c, 1500, 200, 64);
    sim_sleep(c, 100); /* Their checkpoint ends. */
    uint64_t before = stats(c->servers).bytes_written, checkpoints = 0, index = node->ckpt.index;
    for (unsigned i = 0; i < WRITES; i++) {
        assert_int_equal(change(c, KV_PUT, 'a', i, sizeof value), 0);
        if (node->ckpt.index != index) checkpoints += log_ckpt_file_bytes(node->log);
        index = node->ckpt.index;
    }
    assert_true(checkpoints > MIB);
    assert_in_range(stats(c->servers).bytes_written - before + checkpoints, 0, WRITES * sizeof value / 4 * 5);
}

static void commands_are_not_left_to_replay(void **state)
{
    struct sim_cluster *c = start(state, 1);
    for (unsigned round = 0; round < 6; round++) {
        put_concurrently(c, 1000, 200, 64);
        sim_sleep(c, 100);
        assert_in_range(stats(c->servers).log_bytes, 0, log_ckpt_file_bytes(c->servers[0].node->log));
    }
}

static void restart_does_not_read_compacted_data_again(void **state)
{
    struct sim_cluster *c = start(state, 3);
    struct sim_server *s = &c->servers[((unsigned)sim_leader(c) + 1) % 3];
    put_many(c, 'a', 120, LARGE_VALUE);
    delete_some(c, 'a', 120, 1, 3);
    sim_sleep(c, SETTLE_MS);
    uint64_t moved = stats(s).moved_bytes;
    sim_server_end(c, s->at, SIM_KILLED);
    c->opt.node.log.compact_live_percent = 90; /* It compacts while the cluster is idle. */
    sim_server_start(c, s->at);
    sim_sleep(c, SETTLE_MS);
    assert_in_range(stats(s).moved_bytes, moved + 20 * SEGMENT, UINT64_MAX);
    sim_server_end(c, s->at, SIM_POWER_CUT);
    sim_server_start(c, s->at);
    assert_in_range(log_uncovered(s->node->log), 0, 16 * SEGMENT);
}

/* Returns the segments and pieces that are examined to compact data from both ends of the log, and then their copies.
 */
static uint64_t visits_of_compaction(void **state, unsigned entries_between)
{
    enum { EACH_END = 40 };
    struct sim_cluster *c = start(state, 1);
    put_many(c, 'a', EACH_END, VALUE);
    put_many(c, 'm', entries_between, VALUE);
    put_many(c, 'z', EACH_END, VALUE);
    put_many(c, 'n', 100, VALUE);
    sim_sleep(c, SETTLE_MS);
    const struct log *log = c->servers[0].node->log;
    uint64_t visits = log->gc.visits, compactions = log->compactions;
    for (unsigned kept = 2; kept <= 8; kept *= 2) {
        for (unsigned i = kept / 2; i < EACH_END; i += kept) {
            assert_int_equal(change(c, KV_DELETE, 'a', i, 0), 0);
            assert_int_equal(change(c, KV_DELETE, 'z', i, 0), 0);
        }
        sim_sleep(c, SETTLE_MS);
    }
    assert_true(log->compactions >= compactions + 5);
    assert_null(raft__place_invariant(log));
    return log->gc.visits - visits;
}

static void compaction_does_not_visit_other_data(void **state)
{
    uint64_t small = visits_of_compaction(state, 90);
    teardown(state);
    assert_in_range(visits_of_compaction(state, 900), 1, small / 2 * 3);
}

int main(void)
{
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(deleted_space_shows_in_df, teardown),
        cmocka_unit_test_teardown(deleted_space_is_writable, teardown),
        cmocka_unit_test_teardown(deleted_space_of_followers_is_writable, teardown),
        cmocka_unit_test_teardown(dense_segments_stay_while_there_is_space, teardown),
        cmocka_unit_test_teardown(df_follows_a_majority_of_large_disks, teardown),
        cmocka_unit_test_teardown(checkpoints_of_a_large_map_add_little_to_writes, teardown),
        cmocka_unit_test_teardown(commands_are_not_left_to_replay, teardown),
        cmocka_unit_test_teardown(restart_does_not_read_compacted_data_again, teardown),
        cmocka_unit_test_teardown(compaction_does_not_visit_other_data, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
