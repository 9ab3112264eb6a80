/* How often a varying load makes the members measure their links. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft/links/link.h"

#define RATE (UINT64_C(110) * MIB)

static unsigned count_probes(unsigned ticks, uint64_t busy_ns)
{
    struct link_health link = {0};
    unsigned probes = 0;
    for (unsigned tick = 0; tick < ticks; tick++) {
        const struct link_activity activity = {.bytes = tick / 5 % 2 ? 700 * KIB : 2500 * KIB, .busy_ns = busy_ns};
        link_tick(&link, &activity, &(struct link_context){.usual_rate = RATE, .traffic = activity.bytes, .peers = 2});
        link.silent_ticks = 0;
        probes += link.probe_due;
        if (link.probe_due) link.probed = RATE;
    }
    return probes;
}

static void test_a_mostly_idle_link_is_probed_every_two_minutes(void **state)
{
    assert_int_equal(count_probes(120, 20 * NS_PER_MS), 1);
    assert_int_equal(count_probes(240, 20 * NS_PER_MS), 2);
}

static void test_a_busy_link_is_probed_when_its_load_changes(void **state)
{
    assert_in_range(count_probes(120, 900 * NS_PER_MS), 10, 24);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_mostly_idle_link_is_probed_every_two_minutes),
        cmocka_unit_test(test_a_busy_link_is_probed_when_its_load_changes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
