/* Which changes of a health report deserve a notification. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "admin/monitor/alert.h"

static void figures_are_no_change(void **state)
{
    const char *lacks = "node 2 lacks 3.1G of file data, about 12 min left\n";
    assert_false(alert_differs(lacks, "node 2 lacks 900.0M of file data, about 40 s left\n"));
    assert_false(alert_differs(lacks, "node 2 lacks 1 byte of file data\n"));
    assert_false(
        alert_differs("node 1 cannot use the disk /a (failed)\n2.0G of file data has fewer than 3 copies\n",
                      "node 1 cannot use the disk /a (failed)\n17 bytes of file data has fewer than 3 copies\n"));
    assert_false(alert_differs("node 1 has a clock that is 70 s ahead\n", "node 1 has a clock that is 71 s ahead\n"));
}

static void another_fault_is_a_change(void **state)
{
    const char *first = "degraded\nnode 1 cannot use the disk /srv/disk 1 (failed)\n";
    assert_true(alert_differs(first, ALERT_HEALTHY));
    assert_true(alert_differs(first, "degraded\nnode 2 cannot use the disk /srv/disk 1 (failed)\n"));
    assert_true(alert_differs(first, "degraded\nnode 1 cannot use the disk /srv/disk 2 (failed)\n"));
    assert_true(alert_differs("node 1 lacks 1.0G of file data, about 9 s left\n",
                              "node 1 lacks 1.0G of file data, about 9 s left\nnode 3 does not answer\n"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(figures_are_no_change),
        cmocka_unit_test(another_fault_is_a_change),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
