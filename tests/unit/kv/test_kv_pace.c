/* How long a write waits for full logs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>

#include "kv/space/pace.h"

#define START_NS (100 * NS_PER_S)
#define RETRY_NS (100 * NS_PER_MS)

static const struct pace_facts minority_full = {.some_full = true};

/* The logs are in the two states in turn, for a second each. */
static void expect(struct pace_facts first, struct pace_facts second, int verdict, uint64_t after_ns)
{
    struct pace pace = {0};
    for (uint64_t waited = 0; waited <= after_ns; waited += RETRY_NS) {
        const struct pace_facts facts = waited / NS_PER_S % 2 ? second : first;
        assert_int_equal(pace_decide(&pace, facts, START_NS + waited), waited < after_ns ? -EAGAIN : verdict);
    }
}

static void test_lasting_states(void **state)
{
    const struct pace_facts roomy = {0}, blocked = {.blocks_commit = true};
    const struct pace_facts hopeless = {.blocks_commit = true, .in_vain = true};
    expect(roomy, roomy, 0, 0);
    expect(minority_full, minority_full, 0, PACE_MINORITY_NS);
    expect(blocked, blocked, -ENOSPC, PACE_MAJORITY_NS);
    expect(hopeless, hopeless, -ENOSPC, PACE_VAIN_NS);
}

/* Under quotas, members gain and lose their space in turn. */
static void test_changing_states_do_not_prolong_the_wait(void **state)
{
    for (unsigned bits = 0; bits < 4; bits++) {
        const struct pace_facts blocked = {.blocks_commit = true, .some_full = bits & 1, .in_vain = bits & 2};
        expect(minority_full, blocked, 0, PACE_MINORITY_NS);
    }
}

static void test_a_new_leader_waits_only_for_a_new_shortage(void **state)
{
    struct pace pace = pace_of_new_leader(START_NS);
    assert_int_equal(pace_decide(&pace, minority_full, START_NS), 0);
    assert_int_equal(pace_decide(&pace, (struct pace_facts){0}, START_NS), 0);
    assert_int_equal(pace_decide(&pace, minority_full, START_NS), -EAGAIN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lasting_states),
        cmocka_unit_test(test_changing_states_do_not_prolong_the_wait),
        cmocka_unit_test(test_a_new_leader_waits_only_for_a_new_shortage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
