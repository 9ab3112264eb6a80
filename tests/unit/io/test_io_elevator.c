/* test_io_elevator.c - the order of a store's reads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "io/disk/elevator.h"

#define SLOW_NS (10 * NS_PER_MS)

static void test_a_slow_disk_gets_one_read_at_a_time_in_order(void **state)
{
    struct disk_io reads[] = {{.name = "b", .off = 5}, {.name = "a"}, {.name = "c"}, {.name = "b", .off = 7}};
    const unsigned order[] = {0, 3, 2, 1};
    struct io__elevator e = {0};
    struct list queue;
    list_init(&queue);
    for (unsigned i = 0; i < 4; i++) list_push_back(&queue, &reads[i].link);
    for (uint64_t i = 0, now = 0; i < 4; i++, now += SLOW_NS) {
        assert_int_equal(io__elevator_delay(&e, now), 0);
        assert_ptr_equal(io__elevator_take(&e, &queue, now), &reads[order[i]].link);
        assert_int_equal(io__elevator_delay(&e, now) > 0, i > 0);
        assert_int_equal(io__elevator_delay(&e, now + 300 * NS_PER_MS), 0);
        io__elevator_done(&e, now, now + SLOW_NS);
    }
    assert_null(io__elevator_take(&e, &queue, 0));
}

static void test_a_stream_does_not_starve_another_read(void **state)
{
    struct disk_io behind = {.name = "a"}, stream = {.name = "b"};
    struct io__elevator e = {.name = "b", .slow_until_ns = UINT64_MAX};
    struct list queue;
    list_init(&queue);
    list_push_back(&queue, &behind.link);
    do list_push_back(&queue, &stream.link);
    while (io__elevator_take(&e, &queue, 0) == &stream.link && ++stream.off < 100);
    assert_in_range(stream.off, 2, 20);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_slow_disk_gets_one_read_at_a_time_in_order),
        cmocka_unit_test(test_a_stream_does_not_starve_another_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
