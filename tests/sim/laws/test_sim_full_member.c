/* Law 7 for a member behind a slow link, while files are being replaced. */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>
#undef fail /* The commands have a function of that name. */

#include "admin/client/reports/catch_up.h"
#include "raft/node/node_priv.h"
#include "sim/scene.h"
#include "tests/sim/laws/full_member.h"

enum { SLOW = 2, FILES = 12, FILE_BYTES = 100000, ALL_BYTES = FILES * FILE_BYTES, LINK_RATE = 200 * KIB };

static struct sim_cluster *cluster;
static struct sim_server *slow;

static void replace_file(unsigned number)
{
    static uint8_t bytes[FILE_BYTES];
    memset(bytes, (uint8_t)prng_u64(&cluster->rng), sizeof bytes);
    scene_put(cluster, (char[]){(char)('a' + number % FILES), 0}, bytes, sizeof bytes);
}

static struct node_status slow_status(void)
{
    struct node_status status;
    sim_status(cluster, SLOW, &status);
    return status;
}

static int ask_server(void *arg, const char *address, struct buf *text)
{
    if (strcmp(address, slow->addr) != 0) return -ETIMEDOUT;
    kv_server_status(slow->kv, text);
    return 0;
}

static bool status_warns(void)
{
    struct cluster named = {.n = 1, .members[0].id = SLOW + 1};
    struct cluster_facts facts;
    memcpy(named.members[0].addr, slow->addr, sizeof slow->addr);
    facts_collect(&(struct facts_source){.status = ask_server}, &named, &facts);
    char *text = catch_up_text(facts_find(&facts, SLOW + 1));
    bool warns = text && strstr(text, "no complete state");
    free(text);
    facts_free(&facts);
    return warns;
}

/* The slow member writes checkpoints and compacts eagerly. The others keep their logs, so it needs no installation. */
static void begin(uint64_t seed, bool stores)
{
    struct sim_options o = scene_options(seed, "a full member suffices");
    o.node = (struct node_config){.inflight_bytes = MIB, .log = {.segment_bytes = 128 * KIB, .tight_bytes = 128 * KIB}};
    o.stores = stores;
    cluster = sim_cluster_new(&o);
    slow = &cluster->servers[SLOW];
    for (unsigned i = 0; i < SLOW; i++) sim_server_start(cluster, i);
    cluster->opt.node.checkpoint_bytes = 256 * KIB;
    cluster->opt.node.log.trail_bytes = cluster->opt.node.log.compact_slack_bytes = 1;
    sim_server_start(cluster, SLOW);
    for (unsigned i = 0; i < FILES; i++) replace_file(i);
    sim_sleep(cluster, 3000);
    node_transfer(cluster->servers[sim_leader(cluster)].node, 1);
    sim_sleep(cluster, 3000);
    sim_limit_machine(cluster->net, SLOW, LINK_RATE, LINK_RATE);
}

static struct laws_recovery check_law(void)
{
    struct laws_recovery r = laws_try_recovery(slow);
    if (r.intact_bytes != ALL_BYTES || r.unreadable_bytes)
        sim_fail(cluster, "law 7: recovery at entry %" PRIu64 " leaves %" PRIu64 " bytes unreadable", r.index,
                 r.unreadable_bytes);
    return r;
}

/* Once the member has caught up, it recovers the newest state and frees the old data. */
static void finish(void)
{
    sim_limit_machine(cluster->net, SLOW, 0, 0);
    sim_sleep(cluster, 40000);
    assert_int_equal(check_law().omitted_entries, 0);
    assert_false(status_warns());
    for (unsigned i = 0; i < 3; i++) replace_file(i); /* Data of the recent log stays until a checkpoint is due. */
    sim_sleep(cluster, 3000);
    assert_in_range(slow_status().log.disk_bytes, ALL_BYTES, 3 * ALL_BYTES);
    sim_cluster_free(cluster);
}

static void every_moment_can_be_recovered(uint64_t seed)
{
    unsigned went_back = 0;
    begin(seed, seed % 2);
    for (unsigned step = 0; step < 6 * FILES; step++) {
        if (step < 4 * FILES) replace_file(step);
        sim_sleep(cluster, 20 + prng_below(&cluster->rng, 300));
        went_back += check_law().omitted_entries > 0;
        if (!prng_chance(&cluster->rng, 4)) continue;
        sim_server_end(cluster, SLOW, SIM_POWER_CUT);
        sim_server_start(cluster, SLOW);
    }
    assert_true(went_back > 0);
    finish();
}

static void a_full_disk_gives_the_state_up_and_says_so(uint64_t seed)
{
    begin(seed, false);
    for (unsigned i = 0; i < 4 * FILES; i++) {
        replace_file(i);
        sim_sleep(cluster, 100);
    }
    sim_sleep(cluster, 2000);
    assert_true(check_law().omitted_entries > 0);
    assert_false(status_warns());
    sim_disk_capacity(slow->disk, sim_disk_used(slow->disk) + 256 * KIB);
    sim_sleep(cluster, 2000);
    assert_true(laws_try_recovery(slow).unreadable_bytes > 0);
    assert_true(status_warns());
    finish();
}

static void test_every_moment(void **state) { sim_seeds(1, 20, every_moment_can_be_recovered); }
static void test_full_disk(void **state) { sim_seeds(1, 10, a_full_disk_gives_the_state_up_and_says_so); }

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_every_moment), cmocka_unit_test(test_full_disk)};
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
