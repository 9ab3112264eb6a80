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
        assert_int_equal(row.n, 33);
        assert_int_equal(row.p[32], level);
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
        enum format_level levels[SERVERS] = {LEVEL_FLOOR, LEVEL_FLOOR, LEVEL_FLOOR}, used = LEVEL_FLOOR;
        struct sim_cluster *c = start_at(seed, LEVEL_FLOOR);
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
    struct sim_cluster *c = start_at(1, LEVEL_FLOOR);
    sim_server_end(c, 2, SIM_KILLED);
    restart_at(c, 0, LEVEL_NEWEST);
    restart_at(c, 1, LEVEL_NEWEST);
    expect_level(c, LEVEL_FLOOR);
    restart_at(c, 2, LEVEL_NEWEST);
    expect_level(c, LEVEL_NEWEST);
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

/* ---- the floor ---- */

enum { OLD_KEYS = 20 };

static int64_t propose_old(struct sim_cluster *c, enum format_level level, struct kv__record record, struct kv_op op)
{
    struct kv__batch batch = {0};
    struct buf bytes = {0};
    kv_op_encode(&op, &bytes, NULL);
    record.op = buf_slice(&bytes);
    kv__batch_add(&batch, &record);
    kv__batch_stamp(&batch, clock_wall(sim_clock(c->world, 0)), 0);
    kv__batch_set_version(&batch, (uint8_t)level);
    const int64_t index = node_propose(c->servers[sim_leader(c)].node, blob_ref(batch.blob));
    assert_true(index > 0);
    kv__batch_free(&batch);
    buf_free(&bytes);
    return index;
}

/* Appends what a release of that level would have logged, before the first leader has proposed anything. */
static void write_old_log(struct sim_cluster *c, enum format_level level)
{
    const int64_t opened = propose_old(c, level, (struct kv__record){0}, (struct kv_op){.code = KV_SESSION_OPEN});
    for (unsigned i = 1; i <= OLD_KEYS; i++) {
        const char key = (char)('a' + i);
        propose_old(c, level, (struct kv__record){.session = (uint64_t)opened << 10, .seq = i, .floor = i},
                    (struct kv_op){.code = KV_PUT, .name = slice_of(&key, 1), .data = slice_str("old")});
    }
}

static bool has_elected(void *cluster) { return sim_leader(cluster) >= 0; }

static bool has_stored_entry(void *server) { return log_last(((struct sim_server *)server)->node->log) > 0; }

static bool has_old_leader(void *cluster)
{
    const struct sim_cluster *c = cluster;
    const int leader = sim_leader(cluster);
    return leader >= 0 && c->servers[leader].kv->store->local.applied > OLD_KEYS;
}

/* Counts the moments at which an elected server has a state below the floor. */
static unsigned run_watched(struct sim_cluster *c, uint64_t ms)
{
    unsigned waiting = 0;
    for (; ms; ms--, sim_sleep(c, 1))
        for (unsigned i = 0; i < SERVERS; i++) {
            const struct kv_server *s = c->servers[i].kv;
            if (!sim_server_up(c, i) || s->store->level >= LEVEL_FLOOR) continue;
            assert_false(s->leading);
            waiting += s->store->born && sim_leader(c) == (int)i;
        }
    return waiting;
}

/* Returns the number of batches below the floor. They must all precede the others, of which the first is empty. */
static unsigned check_batches(struct sim_cluster *c)
{
    unsigned old = 0, raised = 0;
    for (uint64_t i = 1; i <= sim_applied_last(c->checks); i++) {
        const struct blob *batch = sim_applied_at(c->checks, i)->data;
        if (!batch) continue;
        if (batch->p[0] < LEVEL_FLOOR)
            old += !raised;
        else if (raised++ == 0)
            assert_int_equal(records_at(c, i), 0);
        assert_true(batch->p[0] >= LEVEL_FLOOR || !raised);
    }
    assert_true(raised > 0);
    return old;
}

/* One member lacks the old log, or never returns. The others crash at any step, while a client keeps asking. */
static void test_an_old_state_is_raised_before_anybody_is_served(void **state)
{
    unsigned waiting = 0;
    for (uint64_t seed = 1; seed <= 4ULL * SEEDS; seed++) {
        struct sim_options options = scene_options(seed, "the floor");
        options.n = SERVERS;
        struct sim_cluster *c = sim_cluster_new(&options);
        struct series client;
        series_begin(c, &client);
        assert_true(sim_wait(c, has_elected, c, 10000));
        const unsigned absent = ((unsigned)sim_leader(c) + 1) % SERVERS;
        write_old_log(c, (enum format_level)(LEVEL_0_1 + seed % (LEVEL_FLOOR - LEVEL_0_1)));
        assert_true(sim_wait(c, has_stored_entry, &c->servers[absent], 10000));
        sim_server_end(c, absent, SIM_KILLED);
        assert_true(sim_wait(c, has_old_leader, c, 10000));

        int status = 1;
        struct kv_call call = {
            .op = {.code = KV_APPEND, .name = slice_str("b")}, .done = scene_call_done, .arg = &status};
        kv_call(client.kv, &call);
        for (unsigned crashes = 0; crashes < 4; crashes++) {
            waiting += run_watched(c, prng_below(&c->rng, crashes ? 400 : 4));
            for (unsigned i = 0; i < SERVERS; i++)
                if (i != absent && prng_chance(&c->rng, 70)) restart_at(c, i, LEVEL_NEWEST);
        }
        waiting += run_watched(c, SETTLE_MS);
        assert_true(sim_wait(c, scene_answered, &status, 20000));
        assert_int_equal(status, 0);
        assert_in_range(check_batches(c), OLD_KEYS, OLD_KEYS + 1);
        assert_int_equal(scene_ask(c, &(struct kv_op){.code = KV_GET, .name = slice_str("c")}), 0);
        sim_server_start(c, absent);
        expect_level(c, LEVEL_NEWEST);
        series_end(c, &client);
        sim_cluster_free(c);
    }
    assert_true(waiting > 0);
}

/* ---- clients ---- */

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
    const struct kv_op get = {.code = KV_GETATTR, .ino = FS_ROOT_INO};
    const struct kv_op list = {.code = KV_PROGRAM_LIST};
    struct sim_options options = scene_options(1, "late client");
    options.n = SERVERS;
    options.node.level = LEVEL_FLOOR;
    struct sim_cluster *c = sim_cluster_new(&options);
    struct series client;
    struct sim_history history = {0};
    series_begin(c, &client);
    series_run(c, &client, KV_PUT, slice_str("opens the session"), 1, 1);
    assert_int_equal(call_and_record(c, client.kv, get, &history), 0);
    sim_sleep(c, 1);

    for (unsigned i = 0; i < SERVERS; i++) restart_at(c, i, LEVEL_NEWEST);
    assert_int_equal(call_and_record(c, client.kv, list, &history), -EOPNOTSUPP);
    sim_sleep(c, SETTLE_MS);
    assert_int_equal(call_and_record(c, client.kv, get, &history), 0);
    sim_check_history(c, &history, NULL);
    assert_int_equal(call_and_record(c, client.kv, list, &history), 0);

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
    char text[ADDR_MAX];
    for (enum format_level level = LEVEL_0_2; level <= LEVEL_NEWEST; level++) {
        node__level_text(level, text);
        assert_int_equal(node__level_parse(text), level);
    }
    assert_int_equal(node__level_parse("+extended.13"), LEVEL_0_12);
    assert_int_equal(node__level_parse("host:7000"), LEVEL_0_1);
    assert_int_equal(node__level_parse("+extended.x"), LEVEL_0_2);
    assert_int_equal(node__level_parse("+extended.99999999999999999999,more"), LEVEL_NEWEST);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_level_follows_the_oldest_member),
        cmocka_unit_test(test_an_absent_member_delays_the_switch),
        cmocka_unit_test(test_an_old_state_is_raised_before_anybody_is_served),
        cmocka_unit_test(test_a_client_refuses_new_operations_until_it_meets_the_upgrade),
        cmocka_unit_test(test_announcements),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
