/* Clusters whose members support different format levels. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "kv/server/cluster/upgrade.h"
#include "raft/node/node_priv.h"
#include "sim/check/check_history.h"
#include "sim/check/check_log.h"
#include "sim/scene.h"

enum { SERVERS = 3, SETTLE_MS = 3000, SEEDS = 12 };

static void restart_at(struct sim_cluster *c, unsigned i, enum format_level level)
{
    sim_server_end(c, i, prng_below(&c->rng, 2) ? SIM_KILLED : SIM_POWER_CUT);
    c->opt.node.level = level;
    sim_server_start(c, i);
}

/* Writes a value and checks the level of every running server. The cluster's checkers compare the digests. */
static void expect_level(struct sim_cluster *c, enum format_level level)
{
    static const uint8_t value[3000];
    sim_sleep(c, SETTLE_MS);
    scene_put(c, "key", value, sizeof value);
    sim_sleep(c, SETTLE_MS);
    for (unsigned i = 0; i < SERVERS; i++) {
        if (!sim_server_up(c, i)) continue;
        const struct kv__store *store = c->servers[i].kv->store;
        struct slice row;
        assert_int_equal(store->level, level);
        assert_int_equal(node_formats(c->servers[i].node).used, level);
        assert_true(omap_get(store->map, KV_ROW_STATE, &row));
        assert_int_equal(row.n, level == LEVEL_0_1 ? 32 : 33);
        if (level > LEVEL_0_1) assert_int_equal(row.p[32], level);
    }
}

static struct sim_cluster *start_at(uint64_t seed, enum format_level level)
{
    struct sim_options options = scene_options(seed, "levels");
    options.n = SERVERS;
    options.node.level = level;
    struct sim_cluster *c = sim_cluster_new(&options);
    sim_start_all(c);
    expect_level(c, level);
    return c;
}

static void test_the_level_follows_the_oldest_member(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        enum format_level levels[SERVERS] = {LEVEL_0_1, LEVEL_0_1, LEVEL_0_1}, used = LEVEL_0_1;
        struct sim_cluster *c = start_at(seed, LEVEL_0_1);
        while (used < LEVEL_NEWEST) {
            unsigned i = (unsigned)prng_below(&c->rng, SERVERS);
            /* A node may also be downgraded, as far as the level in use. */
            levels[i] = prng_below(&c->rng, 3) ? LEVEL_NEWEST : used + prng_below(&c->rng, 2);
            restart_at(c, i, levels[i]);
            used = level_min(levels[0], level_min(levels[1], levels[2]));
            expect_level(c, used);
        }
        sim_cluster_free(c);
    }
}

static void test_an_absent_member_delays_the_switch(void **state)
{
    struct sim_cluster *c = start_at(1, LEVEL_0_2);
    sim_server_end(c, 2, SIM_KILLED);
    restart_at(c, 0, LEVEL_0_3);
    restart_at(c, 1, LEVEL_0_3);
    expect_level(c, LEVEL_0_2);
    restart_at(c, 2, LEVEL_0_3);
    expect_level(c, LEVEL_0_3);
    sim_cluster_free(c);
}

static uint32_t records_at(const struct sim_cluster *c, uint64_t index)
{
    struct reader in;
    int64_t wall;
    uint64_t cluster_time;
    uint32_t records;
    const struct blob *batch = sim_applied_at(c->checks, index)->data;
    assert_int_equal(kv__batch_open(blob_slice(batch), &wall, &cluster_time, &records, &in), 0);
    return records;
}

/* Nodes of earlier releases would disagree on a record there, if some of them had restored an image of that entry. */
static void test_no_record_follows_an_entry_without_a_batch_at_earlier_levels(void **state)
{
    for (enum format_level level = LEVEL_0_3; level <= LEVEL_NEWEST; level++) {
        struct sim_cluster *c = start_at(level, level);
        unsigned followers = 0;
        restart_at(c, (unsigned)sim_leader(c), level);
        expect_level(c, level);
        for (uint64_t i = 2; i <= sim_applied_last(c->checks); i++) {
            if (sim_applied_at(c->checks, i - 1)->data || !sim_applied_at(c->checks, i)->data) continue;
            assert_int_equal(records_at(c, i) == 0, level < LEVEL_0_8);
            followers++;
        }
        assert_true(followers >= 2);
        sim_cluster_free(c);
    }
}

static void record_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct sim_record *r = call->arg;
    r->known = true;
    r->status = reply->status;
    r->index = reply->index;
    kv_reply_encode(r->code, reply, &r->reply);
}

static bool is_known(void *record) { return ((struct sim_record *)record)->known; }

static int call_and_record(struct sim_cluster *c, struct kv_client *client, struct kv_op op, struct sim_history *h)
{
    struct sim_record *r = sim_history_add(h);
    *r = (struct sim_record){.code = op.code, .change = kv_kind_of(op.code) >= KV_KIND_CHANGE};
    kv_op_encode(&op, &r->op, NULL);
    struct kv_call call = {.op = op, .done = record_reply, .arg = r};
    r->invoked = sim_now(c->world);
    kv_call(client, &call);
    assert_true(sim_wait(c, is_known, r, 10000));
    r->returned = sim_now(c->world);
    r->level = kv_client_level(client);
    return r->status;
}

/* Until a client notices that its leader was restarted, it refuses what that leader's release could not decode. */
static void test_a_client_refuses_new_operations_until_it_meets_the_upgrade(void **state)
{
    const struct kv_op get = {.code = KV_GETATTR, .ino = FS_ROOT_INO}, set = {.code = KV_COMPRESSION_SET, .mode = 1};
    struct sim_options options = scene_options(1, "late client");
    options.n = SERVERS;
    options.node.level = LEVEL_0_8;
    struct sim_cluster *c = sim_cluster_new(&options);
    struct series client;
    struct sim_history history = {0};
    series_begin(c, &client);
    series_run(c, &client, KV_PUT, slice_str("opens the session"), 1, 1);
    assert_int_equal(call_and_record(c, client.kv, get, &history), 0);
    sim_sleep(c, 1);

    for (unsigned i = 0; i < SERVERS; i++) restart_at(c, i, LEVEL_NEWEST);
    assert_int_equal(call_and_record(c, client.kv, set, &history), -EOPNOTSUPP);
    assert_int_equal(call_and_record(c, client.kv, (struct kv_op){.code = KV_STORED_BYTES}, &history), -EOPNOTSUPP);
    sim_sleep(c, SETTLE_MS);
    assert_int_equal(call_and_record(c, client.kv, get, &history), 0);
    sim_check_history(c, &history, NULL);
    assert_int_equal(call_and_record(c, client.kv, set, &history), 0);

    for (size_t i = 0; i < history.n; i++) {
        buf_free(&history.v[i].op);
        buf_free(&history.v[i].reply);
    }
    free(history.v);
    series_end(c, &client);
    sim_cluster_free(c);
}

static void test_announcements(void **state)
{
    for (enum format_level level = LEVEL_0_1; level <= LEVEL_NEWEST; level++)
        assert_int_equal(node__level_parse(node__level_text(level)), level);
    assert_int_equal(node__level_parse("host:7000"), LEVEL_0_1);
    assert_int_equal(node__level_parse("+extended.x"), LEVEL_0_2);
    assert_int_equal(node__level_parse("+extended.99999999999999999999,more"), LEVEL_NEWEST);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_level_follows_the_oldest_member),
        cmocka_unit_test(test_an_absent_member_delays_the_switch),
        cmocka_unit_test(test_no_record_follows_an_entry_without_a_batch_at_earlier_levels),
        cmocka_unit_test(test_a_client_refuses_new_operations_until_it_meets_the_upgrade),
        cmocka_unit_test(test_announcements),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
