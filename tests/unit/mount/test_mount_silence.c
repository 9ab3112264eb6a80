/* Only a cluster that gives no sign of life counts as absent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "mount/quickstat/silence.h"

/* Returns the silence after one second, in which the traffic grows by `step` between two samples. */
static uint64_t after_a_second(uint64_t traffic, uint64_t step, uint64_t interval)
{
    struct silence s = silence__begin(traffic, 0);
    for (uint64_t now = interval; now <= NS_PER_S; now += interval) silence__sample(&s, traffic += step, now);
    return s.length;
}

static void test_a_lost_or_stalled_connection_is_silent(void **state)
{
    assert_int_equal(after_a_second(0, 0, NS_PER_S), NS_PER_S);
    assert_int_equal(after_a_second(1, 0, SILENCE_POLL_NS), NS_PER_S);
}

static void test_a_slow_link_is_not_silent(void **state) { assert_int_equal(after_a_second(1, 1, SILENCE_POLL_NS), 0); }

static void test_a_pause_of_the_mount_is_no_absence(void **state)
{
    assert_true(after_a_second(1, 0, NS_PER_S) < SILENCE_ABSENT_NS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_lost_or_stalled_connection_is_silent),
        cmocka_unit_test(test_a_slow_link_is_not_silent),
        cmocka_unit_test(test_a_pause_of_the_mount_is_no_absence),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
