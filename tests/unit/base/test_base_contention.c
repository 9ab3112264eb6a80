/* When a mount asks again after a recall. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/contention.h"

#define START (100 * NS_PER_S)
#define COST  (4 * NS_PER_MS)

/* Returns the time until the mount may ask again. */
static uint64_t lose(struct contention *c, uint64_t now, uint64_t cost, unsigned commits_saved)
{
    contention_saved(c, commits_saved * CONTENTION_COMMIT);
    contention_lost(c, now, cost);
    assert_false(contention_may_ask(c, c->ask_at - 1));
    assert_true(contention_may_ask(c, c->ask_at));
    return c->ask_at - now;
}

static void a_rare_recall_pauses_for_its_cost(void **state)
{
    for (uint64_t cost = NS_PER_MS; cost <= 100 * NS_PER_MS; cost *= 10) {
        struct contention c = {0};
        for (uint64_t now = START; now < 2 * START; now += NS_PER_S) assert_int_equal(lose(&c, now, cost, 100), cost);
    }
}

static void close_recalls_take_a_small_share_of_the_time_on_any_link(void **state)
{
    for (uint64_t cost = NS_PER_MS; cost <= NS_PER_S; cost *= 10) {
        struct contention c = {0};
        uint64_t spent = 0;
        for (uint64_t now = START; now < START + 1000 * cost; spent += cost) now += lose(&c, now, cost, 100) + cost;
        assert_in_range(spent, cost, 40 * cost);
        assert_int_equal(lose(&c, c.ask_at + 10 * cost, cost, 100), cost);
    }
}

static void a_useless_lease_waits_for_time_or_demand(void **state)
{
    struct contention c = {0};
    uint64_t now = START;
    for (unsigned i = 0; i < 300; i++) now += lose(&c, now, COST, 1) + NS_PER_S;
    assert_int_equal(lose(&c, now, COST, 1), CONTENTION_MAX_NS);
    for (unsigned i = 0; i < 100; i++) contention_missed(&c, now, CONTENTION_COMMIT);
    assert_false(contention_may_ask(&c, now + NS_PER_S));
    for (unsigned i = 0; i < 100; i++) contention_missed(&c, now, CONTENTION_COMMIT);
    assert_int_equal(c.ask_at, now + COST);
}

/* Loses the lease of a directory, and counts the equal replies until the mount may ask again. */
static unsigned replies_needed(struct contention *c, int64_t ctime, uint64_t age, uint64_t entries)
{
    unsigned replies = 0;
    for (lose(c, START, COST, 1); !contention_may_ask(c, START); replies++) {
        contention_observed(c, START, ctime);
        contention_observed_directory(c, START, COST, age, entries);
    }
    return replies;
}

static void an_old_ctime_ends_the_pause_of_a_directory_once(void **state)
{
    struct contention c = {0};
    assert_int_equal(replies_needed(&c, 1, NS_PER_S, 10), 8);
    assert_int_equal(replies_needed(&c, 1, NS_PER_S, 10), 256);
    assert_int_equal(replies_needed(&c, 2, NS_PER_S, 10), 8);
    assert_int_equal(replies_needed(&c, 3, COST, 10), 256);
    assert_int_equal(replies_needed(&c, 4, NS_PER_S, 6400), 108);
}

static void an_outage_hardly_raises_the_cost(void **state)
{
    uint64_t commit = 0;
    contention_measure(&commit, NS_PER_MS);
    contention_measure(&commit, 60 * NS_PER_S);
    assert_in_range(commit, NS_PER_MS, 2 * NS_PER_MS);
    for (unsigned i = 0; i < 20; i++) contention_measure(&commit, 50 * NS_PER_MS);
    assert_in_range(commit, 45 * NS_PER_MS, 50 * NS_PER_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rare_recall_pauses_for_its_cost),
        cmocka_unit_test(close_recalls_take_a_small_share_of_the_time_on_any_link),
        cmocka_unit_test(a_useless_lease_waits_for_time_or_demand),
        cmocka_unit_test(an_old_ctime_ends_the_pause_of_a_directory_once),
        cmocka_unit_test(an_outage_hardly_raises_the_cost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
