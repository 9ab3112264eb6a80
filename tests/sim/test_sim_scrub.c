/* test_sim_scrub.c - scrubbing: repairs, the rate limit and the schedule. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "kv/server/server.h"
#include "kv/space/place.h"
#include "raft/data/data_priv.h"
#include "raft/node/node_priv.h"
#include "sim/scene.h"
#include "sim/swarm.h"

enum { VALUE_BYTES = 300000, BAD_BLOCK = 24, DAY_S = 86400, WAIT_MS = 60000, SWARM_SEEDS = 6 };

static uint8_t value[VALUE_BYTES];

static struct sim_cluster *start(const struct sim_options *options)
{
    struct sim_cluster *c = scene_with_values(options, value, sizeof value);
    sim_sleep(c, 2000);
    return c;
}

/* The first value ends up in a segment that neither a cache nor a restart touches. */
static struct sim_options cold_options(void) { return scene_short_log(1, "scrub", 3, 3); }

static int setup(void **state)
{
    struct sim_options options = cold_options();
    *state = start(&options);
    return 0;
}

static int teardown(void **state)
{
    sim_cluster_free(*state);
    return 0;
}

static struct sim_server *after_leader(struct sim_cluster *c, unsigned places)
{
    return &c->servers[((unsigned)sim_leader(c) + places) % 3];
}

static struct node_scrub_status status(const struct sim_server *s)
{
    struct node_status st;
    node_status(s->node, &st);
    return st.scrub;
}

static bool is_idle(void *server) { return !status(server).running; }

static struct scrub_counts scrub(struct sim_server *s)
{
    uint64_t pass = node_scrub(s->node, 0);
    assert_true(sim_wait(s->cluster, is_idle, s, WAIT_MS));
    assert_int_equal(status(s).record.passes, pass);
    return status(s).record.last;
}

static void expect_scrub(struct sim_server *s, uint64_t repaired, uint64_t unrepaired)
{
    struct scrub_counts counts = scrub(s);
    assert_int_equal(counts.repaired, repaired);
    assert_int_equal(counts.unrepaired, unrepaired);
    assert_true(counts.bytes >= SCENE_VALUES * sizeof value);
}

static const char *first_segment(const struct sim_server *s)
{
    static char name[DISK_NAME_MAX];
    for (unsigned number = 1; number < 20; number++) {
        snprintf(name, sizeof name, "seg-%016x", number);
        if (sim_disk_size(s->disk, name)) break;
    }
    return name;
}

static void corrupt(struct sim_server *s, const char *name, uint64_t block)
{
    assert_true(sim_disk_flip(s->disk, name, block * DISK_BLOCK + 99, 1));
}

static void corrupt_value(struct sim_server *s) { corrupt(s, first_segment(s), BAD_BLOCK); }

static void restart(struct sim_server *s)
{
    sim_server_end(s->cluster, s->at, SIM_POWER_CUT);
    sim_server_start(s->cluster, s->at);
    assert_false(s->node->damaged);
    sim_sleep(s->cluster, 3000);
}

static void read_done(struct log_read *r, int err) { *(int *)r->arg = err; }

static void read_locally(void *server, uint64_t index, uint32_t off, uint32_t len)
{
    static uint8_t bytes[VALUE_BYTES];
    struct sim_server *s = server;
    int err = 1;
    assert_int_equal(len, sizeof bytes);
    struct log_read read = {.index = index, .off = off, .n = len, .p = bytes, .done = read_done, .arg = &err};
    log_read(s->node->log, &read);
    sim_wait(s->cluster, scene_answered, &err, WAIT_MS);
    assert_int_equal(err, 0);
    assert_memory_equal(bytes, value, len);
}

/* Reads without help from the peers. */
static void expect_intact_after_restart(struct sim_server *s)
{
    restart(s);
    struct fs fs = {.map = kv_server_map(s->kv)};
    fs_all_ranges(&fs, read_locally, s);
    expect_scrub(s, 0, 0);
}

static void test_repaired_copy_saves_the_others(void **state)
{
    struct sim_server *servers = ((struct sim_cluster *)*state)->servers;
    corrupt_value(&servers[0]);
    expect_scrub(&servers[0], 1, 0);
    for (unsigned i = 1; i < 3; i++) corrupt_value(&servers[i]);
    expect_intact_after_restart(&servers[0]);
    assert_int_equal(status(&servers[0]).record.repaired_total, 1);
    for (unsigned i = 1; i < 3; i++) {
        expect_scrub(&servers[i], 1, 0);
        expect_intact_after_restart(&servers[i]);
    }
}

static void test_unreadable_block_and_deleted_segment(void **state)
{
    struct sim_server *s = after_leader(*state, 1);
    assert_true(sim_disk_unreadable(s->disk, first_segment(s), BAD_BLOCK));
    expect_scrub(s, 1, 0);
    assert_true(sim_disk_delete(s->disk, first_segment(s)));
    expect_scrub(s, VALUE_BYTES / LOG_VERIFY_RANGE_BYTES, 0);
    expect_intact_after_restart(s);
}

static void test_no_member_has_the_whole_range(void **state)
{
    struct sim_server *servers = ((struct sim_cluster *)*state)->servers;
    for (unsigned i = 0; i < 3; i++) corrupt(&servers[i], first_segment(&servers[i]), BAD_BLOCK + 3 * i);
    assert_int_equal(scrub(&servers[0]).unrepaired, 0);
    expect_intact_after_restart(&servers[0]);
}

static void test_cached_entry_after_the_checkpoint(void **state)
{
    struct sim_options options = cold_options();
    options.node.log.cache_bytes = options.node.checkpoint_bytes = 100 * sizeof value;
    *state = start(&options);
    struct sim_server *s = after_leader(*state, 1);
    corrupt_value(s);
    expect_scrub(s, 1, 0);
    expect_intact_after_restart(s);
}

static void test_checkpoint_and_meta_in_an_idle_cluster(void **state)
{
    for (unsigned place = 0; place < 2; place++) {
        struct sim_server *s = after_leader(*state, place);
        char name[DISK_NAME_MAX];
        snprintf(name, sizeof name, "ckpt-%016llx", (unsigned long long)s->node->ckpt.index);
        corrupt(s, name, 1);
        for (unsigned block = 0; block < 4; block++) corrupt(s, "meta", block);
        expect_scrub(s, 2, 0);
        expect_intact_after_restart(s);
    }
}

static bool reports_loss(struct sim_server *s)
{
    struct buf text = {0};
    kv_server_status(s->kv, &text);
    buf_append(&text, "", 1);
    bool found = strstr((const char *)text.p, "\nlost.0 ");
    buf_free(&text);
    return found;
}

static uint64_t bytes_without_copy(struct sim_cluster *c)
{
    struct kv_copies_status copies;
    sim_sleep(c, 3000);
    kv__place_status(after_leader(c, 0)->kv->place, &copies);
    return copies.bytes_by_copies[0];
}

static void test_loss_is_reported_until_the_file_is_deleted(void **state)
{
    for (unsigned i = 0; i < 3; i++) {
        struct sim_server *s = after_leader(*state, i);
        for (unsigned block = 0; block < 6; block++) corrupt(s, first_segment(s), BAD_BLOCK + block);
    }
    struct sim_server *s = after_leader(*state, 1);
    assert_int_equal(scrub(s).unrepaired, 1);
    assert_true(reports_loss(s));
    assert_in_range(bytes_without_copy(*state), DISK_BLOCK, 7 * DISK_BLOCK);
    assert_int_equal(scene_ask(*state, &(struct kv_op){.code = KV_DELETE, .name = slice_str("a")}), 0);
    assert_int_equal(bytes_without_copy(*state), 0);
    assert_int_equal(scrub(s).unrepaired, 0);
}

static void test_lost_data_is_requested_once(void **state)
{
    enum { BLOCKS = 64, RANGES = VALUE_BYTES / LOG_VERIFY_RANGE_BYTES + 1, EDGES = 2 * 3 };
    for (unsigned i = 0; i < 3; i++) {
        struct sim_server *s = after_leader(*state, i);
        for (unsigned block = 0; block < BLOCKS; block++) corrupt(s, first_segment(s), 4 + block);
    }
    struct sim_server *s = after_leader(*state, 1);
    uint64_t before = s->node->data->fetcher.last_id;
    assert_int_equal(scrub(s).unrepaired, 1);
    assert_in_range(s->node->data->fetcher.last_id - before, 1, RANGES + 2 * EDGES);
}

static void test_unreachable_peers_are_no_loss(void **state)
{
    struct sim_server *s = after_leader(*state, 1);
    corrupt_value(s);
    sim_isolate(*state, s->at, true);
    assert_true(scrub(s).unrepaired > 0);
    assert_false(reports_loss(s));
    assert_int_equal(status(s).due, status(s).record.since + DAY_S);
    assert_false(s->node->report.complete);
    sim_isolate(*state, s->at, false);
    sim_sleep(*state, 40000);
    assert_true(s->node->report.complete);
    expect_intact_after_restart(s);
}

static void test_failed_repair_survives_a_restart(void **state)
{
    struct sim_server *s = after_leader(*state, 1);
    corrupt_value(s);
    sim_isolate(*state, s->at, true);
    assert_true(scrub(s).unrepaired > 0);
    sim_sleep(*state, 1000);
    restart(s);
    sim_isolate(*state, s->at, false);
    sim_sleep(*state, 40000);
    expect_intact_after_restart(s);
}

static bool is_past_the_data(void *server)
{
    return ((struct sim_server *)server)->node->data->scrub.phase != SCRUB_DATA &&
           status(server).record.current.unrepaired;
}

/* Stops a node whose running pass has saved that it could not repair the first value. */
static struct sim_server *interrupt_failed_pass(struct sim_cluster *c)
{
    struct sim_server *s = after_leader(c, 1);
    corrupt_value(s);
    sim_isolate(c, s->at, true);
    node_scrub(s->node, 0);
    assert_true(sim_wait(c, is_past_the_data, s, WAIT_MS));
    log_scrub_save(s->node->log);
    sim_sleep(c, 1000);
    sim_server_end(c, s->at, SIM_KILLED);
    sim_isolate(c, s->at, false);
    return s;
}

static void expect_no_damage_after_start(struct sim_server *s)
{
    sim_server_start(s->cluster, s->at);
    assert_true(status(s).record.end && status(s).record.current.unrepaired);
    sim_sleep(s->cluster, 40000);
    assert_true(is_idle(s));
    assert_int_equal(status(s).record.last.unrepaired, 0);
    expect_intact_after_restart(s);
}

static void test_interrupted_pass_returns_to_its_damage(void **state)
{
    expect_no_damage_after_start(interrupt_failed_pass(*state));
}

static void test_interrupted_pass_notices_an_offline_repair(void **state)
{
    struct sim_server *s = interrupt_failed_pass(*state);
    corrupt_value(s); /* The second flip restores the byte. */
    expect_no_damage_after_start(s);
}

static void test_repair_without_space_does_not_count(void **state)
{
    struct sim_server *s = after_leader(*state, 1);
    corrupt_value(s);
    sim_disk_exhaust(s->disk, true);
    struct scrub_counts counts = scrub(s);
    assert_true(counts.repaired == 0 && counts.unrepaired > 0);
    sim_disk_exhaust(s->disk, false);
    sim_sleep(*state, 20000);
    expect_intact_after_restart(s);
}

static void restart_on_day(struct sim_server *s, int64_t day)
{
    sim_wall_offset(s->cluster->world, s->at, day * DAY_S * (int64_t)NS_PER_S);
    restart(s);
}

static void test_weekly_schedule_survives_daily_restarts(void **state)
{
    struct sim_server *s = after_leader(*state, 1);
    for (int day = 1; day <= 15; day++) {
        restart_on_day(s, day);
        assert_int_equal(status(s).record.passes, day / 7);
    }
}

static void test_wrong_clock_does_not_postpone_the_schedule(void **state)
{
    struct sim_server *s = after_leader(*state, 1);
    restart_on_day(s, 1000);
    restart_on_day(s, 0);
    assert_int_equal(status(s).record.passes, 1);
    restart_on_day(s, 7);
    assert_int_equal(status(s).record.passes, 2);
    s->cluster->opt.node.scrub.interval_s = NODE_SCRUB_OFF;
    restart_on_day(s, 100);
    assert_int_equal(status(s).record.passes, 2);
}

/* The pass needs 72 s of reading, and the node never runs for more than 30 s. */
static void test_rate_limit_and_resumption(void **state)
{
    struct sim_options options = cold_options();
    options.node.scrub.rate = VALUE_BYTES / 3;
    *state = start(&options);
    for (char key[] = "d"; key[0] <= 'x'; key[0]++) scene_put(*state, key, value, sizeof value);
    struct sim_server *s = after_leader(*state, 1);
    node_scrub(s->node, 0);
    unsigned restarts = 0;
    for (; !sim_wait(*state, is_idle, s, 27000) && restarts < 10; restarts++) restart(s);
    assert_in_range(restarts, 2, 4);
    assert_int_equal(status(s).record.passes, 1);
    assert_in_range(status(s).record.last.bytes, 24 * sizeof value, 25 * sizeof value);
}

static void test_a_pass_that_exceeds_the_interval_is_reported(void **state)
{
    struct sim_options options = cold_options();
    options.node.scrub = (struct node_scrub_config){.interval_s = 100, .rate = VALUE_BYTES / 10};
    *state = start(&options);
    struct sim_server *s = after_leader(*state, 1);
    assert_int_equal(status(s).interval_s, 100);
    assert_in_range(status(s).pass_seconds, 30, 35);
    for (char key[] = "d"; key[0] <= 'l'; key[0]++) scene_put(*state, key, value, sizeof value);
    sim_sleep(*state, 100);
    assert_in_range(status(s).pass_seconds, 120, 125);
    assert_false(s->node->data->scrub.warned);
    sim_sleep(*state, 100000);
    assert_true(s->node->data->scrub.warned);
}

static void test_the_estimate_follows_a_slow_disk(void **state)
{
    struct sim_server *s = after_leader(*state, 1);
    assert_int_equal(status(s).pass_seconds, 0);
    sim_disk_slow(s->disk, 20000);
    for (unsigned pass = 0; pass < 10; pass++) {
        node_scrub(s->node, 0);
        assert_true(sim_wait(*state, is_idle, s, 10 * WAIT_MS));
    }
    assert_in_range(status(s).pass_seconds, 5, 2 * status(s).record.last_seconds);
}

/* The node has freed the data, but after the restart it cannot apply the deletion again until it finds a leader. */
static void test_deleted_data_is_no_damage_after_a_restart(void **state)
{
    struct sim_server *s = after_leader(*state, 0);
    for (char key[] = "c"; key[0] >= 'a'; key[0]--)
        assert_int_equal(scene_ask(*state, &(struct kv_op){.code = KV_DELETE, .name = slice_str(key)}), 0);
    sim_sleep(*state, 20);
    uint64_t deleted_at = s->node->applied;
    sim_isolate(*state, s->at, true);
    sim_server_end(*state, s->at, SIM_KILLED);
    restart_on_day(s, 7);
    sim_sleep(*state, 20000);
    assert_true(s->node->applied < deleted_at);
    sim_isolate(*state, s->at, false);
    assert_true(sim_wait(*state, is_idle, s, WAIT_MS));
    assert_int_equal(status(s).record.passes, 1);
    assert_int_equal(status(s).record.last.unrepaired + status(s).record.last.repaired, 0);
}

static void test_continuous_scrubbing_under_faults(void **state)
{
    struct sim_sums sums = {0};
    for (uint64_t seed = 1; seed <= SWARM_SEEDS; seed++) {
        struct sim_swarm swarm;
        sim_swarm_draw(seed, NULL, 0, &swarm);
        swarm.cluster.node.scrub.interval_s = 1;
        sim_swarm_run(&swarm, &sums);
    }
    assert_true(sums.crashes > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_repaired_copy_saves_the_others, setup, teardown),
        cmocka_unit_test_setup_teardown(test_unreadable_block_and_deleted_segment, setup, teardown),
        cmocka_unit_test_setup_teardown(test_no_member_has_the_whole_range, setup, teardown),
        cmocka_unit_test_teardown(test_cached_entry_after_the_checkpoint, teardown),
        cmocka_unit_test_setup_teardown(test_checkpoint_and_meta_in_an_idle_cluster, setup, teardown),
        cmocka_unit_test_setup_teardown(test_loss_is_reported_until_the_file_is_deleted, setup, teardown),
        cmocka_unit_test_setup_teardown(test_lost_data_is_requested_once, setup, teardown),
        cmocka_unit_test_setup_teardown(test_unreachable_peers_are_no_loss, setup, teardown),
        cmocka_unit_test_setup_teardown(test_failed_repair_survives_a_restart, setup, teardown),
        cmocka_unit_test_setup_teardown(test_interrupted_pass_returns_to_its_damage, setup, teardown),
        cmocka_unit_test_setup_teardown(test_interrupted_pass_notices_an_offline_repair, setup, teardown),
        cmocka_unit_test_setup_teardown(test_repair_without_space_does_not_count, setup, teardown),
        cmocka_unit_test_setup_teardown(test_weekly_schedule_survives_daily_restarts, setup, teardown),
        cmocka_unit_test_setup_teardown(test_wrong_clock_does_not_postpone_the_schedule, setup, teardown),
        cmocka_unit_test_teardown(test_rate_limit_and_resumption, teardown),
        cmocka_unit_test_setup_teardown(test_deleted_data_is_no_damage_after_a_restart, setup, teardown),
        cmocka_unit_test_teardown(test_a_pass_that_exceeds_the_interval_is_reported, teardown),
        cmocka_unit_test_setup_teardown(test_the_estimate_follows_a_slow_disk, setup, teardown),
        cmocka_unit_test(test_continuous_scrubbing_under_faults),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
