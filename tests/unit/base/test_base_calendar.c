/* utc_of() agrees with the C library. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

#include <cmocka.h>

#include "base/calendar.h"

/* It covers the century years 2000, 2100 and 2400, and the end of a cycle of 400 years in 2370. */
static void test_matches_gmtime(void **state)
{
    for (time_t at = 0; at < INT64_C(500) * 366 * 86400; at += 86399) {
        struct tm expected;
        struct utc t = utc_of((uint64_t)at);
        assert_non_null(gmtime_r(&at, &expected));
        assert_int_equal(t.year, expected.tm_year + 1900);
        assert_int_equal(t.month, expected.tm_mon + 1);
        assert_int_equal(t.day, expected.tm_mday);
        assert_int_equal(t.hour, expected.tm_hour);
        assert_int_equal(t.minute, expected.tm_min);
        assert_int_equal(t.second, expected.tm_sec);
        if (t.year > 2110 && t.year < 2360) at += INT64_C(86400) * 1000;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_matches_gmtime)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
