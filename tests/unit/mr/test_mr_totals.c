/* test_mr_totals.c - totals that have passed from one task to another. */
#include "mr/job/totals.h"
#include "tests/unit/mr/test_mr.h"

/* `expected` is NULL if the two cells have no maximum. */
static void assert_merged_maximum(const char *first, const char *second, const char *expected)
{
    struct mr_totals sent = {0}, merged = {0};
    struct buf encoded = {0}, printed = {0};
    mr__totals_add_text(&sent, slice_str(first));
    mr__totals_add_text(&sent, slice_str(second));
    mr__totals_encode(&encoded, &sent);
    struct slice in = buf_slice(&encoded);
    assert_true(mr__totals_merge(&merged, &in));
    assert_int_equal(mr__totals_print(&merged, MR_MAX, NULL, &printed), expected != NULL);
    if (expected) assert_true(slice_eq(buf_slice(&printed), slice_str(expected)));
    mr__totals_free(&sent);
    mr__totals_free(&merged);
    buf_free(&encoded);
    buf_free(&printed);
}

/* The later cell becomes both the minimum and the maximum, so those do not show the mixture. */
static void test_a_merge_remembers_mixed_dates_and_numbers(void **state)
{
    const char *long_number = "12345678901234567890";
    assert_merged_maximum("2024-02-29", "2023-01-01", "2024-02-29");
    assert_merged_maximum(long_number, "1e3", long_number);
    assert_merged_maximum("2024-02-29", long_number, NULL);
    assert_merged_maximum("1e3", "2024-02-29", NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_merge_remembers_mixed_dates_and_numbers)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
