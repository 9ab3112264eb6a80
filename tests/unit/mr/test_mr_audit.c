/* Whether a job may replace an earlier report, or run its command at all. */
#include "mr/each/each.h"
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

static void a_number_in_another_spelling_keeps_the_report(void **state)
{
    expect_report("status=500", 0, "/pay\t1\n");
    expect_report("status=500.0", 1, "/pay\t1\n");
}

static void a_night_without_matches_empties_the_report(void **state)
{
    expect_report("status>=500", 0, "/pay\t1\n");
    expect_report("status>=600", 0, "");
    expect_report("error!=", 0, "");
}

static void expect_counts(const char *table, int status, const char *report)
{
    const char *input = write_file("in", slice_str(table));
    char by[] = "1";
    struct mr_query_settings query = {.by = by};
    struct mr_options options = {.inputs = &input,
                                 .inputs_n = 1,
                                 .output = in_dir("out"),
                                 .workdir = test_dir,
                                 .map = "builtin:summary",
                                 .reduce = "builtin:summary",
                                 .input_format = MR_IN_CSV,
                                 .local = true,
                                 .replace = true};
    assert_int_equal(mr_run_jobs(&options, &(struct mr_settings){.query = &query, .extras.header = true}, 1), status);
    struct buf part = read_file(in_dir("out/part-00000"));
    assert_true(slice_eq(buf_slice(&part), slice_str(report)));
    buf_free(&part);
}

static void a_doubtful_table_keeps_the_report(void **state)
{
    static const char *const tables[] = {"", "k,v\na,1,2\n", "k,v\n\xe9,1\n", "k,v\nv,k\n1,a\n", "1,2\n1,2\n2,2\n"};
    expect_counts("k,v\na,1\nk,v\n a ,2\n", 0, "a\t2\n");
    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) expect_counts(tables[i], 1, "a\t2\n");
}

static void a_last_row_of_totals_keeps_the_report(void **state)
{
    expect_counts("k,v\nTotal,1\na,1\n", 0, "Total\t1\na\t1\n");
    expect_counts("k,v\nb,1\nTotal,1\n", 1, "Total\t1\na\t1\n");
    expect_counts("k,v,w\n,1,1\n,Total,1\n", 1, "Total\t1\na\t1\n");
}

static void a_saved_number_stays_in_doubt(void **state)
{
    const char *input = write_file("part-00000", slice_str("a,1.200\n")), *condition = "2>5";
    struct mr_query_settings query = {.where = &condition, .where_n = 1};
    struct mr_options options = {.inputs = &input,
                                 .inputs_n = 1,
                                 .output = in_dir("out"),
                                 .workdir = test_dir,
                                 .map = "builtin:summary",
                                 .reduce = "builtin:summary",
                                 .input_format = MR_IN_CSV,
                                 .local = true,
                                 .replace = true};
    assert_int_equal(mr_run_jobs(&options, &(struct mr_settings){.query = &query}, 1), 0);
    write_file("_counters", slice_str("{\"table_numbers_in_doubt\": 1}\n"));
    assert_int_equal(mr_run_jobs(&options, &(struct mr_settings){.query = &query}, 1), 1);
}

static void a_name_is_no_script(void **state)
{
    static const char script[] = "bash\0-c\0-e\0{}", argument[] = "bash\0-c\0cat \"$0\"\0{}";
    struct job j = {0};
    struct buf why = {0};
    buf_append(&j.command, argument, sizeof argument);
    assert_int_equal(mr__each_check_command(&j, &why), 0);
    buf_clear(&j.command);
    buf_append(&j.command, script, sizeof script);
    assert_int_equal(mr__each_check_command(&j, &why), -EINVAL);
    buf_free(&j.command);
    buf_free(&why);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_mistyped_path_keeps_the_report),
                                       cmocka_unit_test(a_night_without_matches_empties_the_report),
                                       cmocka_unit_test(a_doubtful_table_keeps_the_report),
                                       cmocka_unit_test(a_number_in_another_spelling_keeps_the_report),
                                       cmocka_unit_test(a_last_row_of_totals_keeps_the_report),
                                       cmocka_unit_test(a_saved_number_stays_in_doubt),
                                       cmocka_unit_test(a_name_is_no_script)};
    return cmocka_run_group_tests(tests, test_begin, test_end);
}
