/* Whether a job that has selected no row of JSON Lines may replace an earlier report. */
#include "mr/settings.h"
#include "tests/unit/mr/test_mr.h"

static void expect_report(const char *condition, int status, const char *report)
{
    const char *input = write_file("in", slice_str("{\"uri\": \"/pay\", \"status\": 500}\n"));
    char by[] = "uri";
    struct mr_query_settings query = {.by = by, .where = &condition, .where_n = 1};
    struct mr_options options = {.inputs = &input,
                                 .inputs_n = 1,
                                 .output = in_dir("out"),
                                 .workdir = test_dir,
                                 .map = "builtin:summary",
                                 .reduce = "builtin:summary",
                                 .input_format = MR_IN_JSONL,
                                 .local = true,
                                 .replace = true};
    assert_int_equal(mr_run_jobs(&options, &(struct mr_settings){.query = &query}, 1), status);
    struct buf part = read_file(in_dir("out/part-00000"));
    assert_true(slice_eq(buf_slice(&part), slice_str(report)));
    buf_free(&part);
}

static void a_mistyped_path_keeps_the_report(void **state)
{
    expect_report("status>=500", 0, "/pay\t1\n");
    expect_report("stauts>=500", 1, "/pay\t1\n");
}

static void a_night_without_matches_empties_the_report(void **state)
{
    expect_report("status>=500", 0, "/pay\t1\n");
    expect_report("status>=600", 0, "");
    expect_report("error!=", 0, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_mistyped_path_keeps_the_report),
                                       cmocka_unit_test(a_night_without_matches_empties_the_report)};
    return cmocka_run_group_tests(tests, test_begin, test_end);
}
