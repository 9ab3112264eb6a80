/* What a reducer of the user's gets and publishes, also after the job was resumed. */
#include <glob.h>
#include <sys/wait.h>

#include "mr/settings.h"
#include "tests/unit/mr/test_mr.h"

static char separator;

/* The reducer starts in the test's directory. A child runs the job, because --resume waits while its process lives. */
static int run(const char *rows, const char *reducer, const char *by, const char *key, uint32_t reducers)
{
    const char *input = write_file("in", slice_str(rows));
    char *command = str_printf("cd %s; %s", test_dir, reducer);
    struct mr_options o = {.inputs = &input,
                           .inputs_n = 1,
                           .output = in_dir("out"),
                           .map = "identity",
                           .reduce = command,
                           .reducers = reducers,
                           .workdir = test_dir,
                           .attempts = 1,
                           .separator = separator,
                           .local = true,
                           .replace = true};
    struct mr_settings s = {.extras = {.sort_keys = &key, .sort_keys_n = 1},
                            .query = &(struct mr_query_settings){.by = (char *)(uintptr_t)by}};
    int status;
    pid_t child = fork();
    if (child == 0) _exit(mr_run_jobs(&o, &s, 1));
    free(command);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static int resume(void)
{
    write_file("go", slice_str(""));
    int code = mr_run(&(struct mr_options){.resume = in_dir("out"), .workdir = test_dir, .local = true});
    unlink(in_dir("go"));
    return code;
}

static void assert_file_is(const char *name, const char *expected)
{
    struct buf text = read_file(in_dir(name));
    put_u8(&text, 0);
    assert_string_equal((const char *)text.p, expected);
    buf_free(&text);
}

/* Opens the only file that matches the pattern. */
static FILE *open_match(const char *pattern)
{
    glob_t found;
    assert_int_equal(glob(in_dir(pattern), 0, NULL, &found), 0);
    assert_int_equal(found.gl_pathc, 1);
    FILE *file = fopen(found.gl_pathv[0], "r+");
    assert_non_null(file);
    globfree(&found);
    return file;
}

#define ROWS          "a\t4\na\t10\na\t1\na\t3\na\t2\n"
#define LAST_MAY_FAIL "; test $MR_TASK = 0 -o -e go"

static void a_group_reaches_one_reducer(void **state)
{
    assert_int_equal(run(ROWS, "awk '{ print $2 >(ENVIRON[\"MR_FILES\"] \"/\" $1) }'", "1", "2", 3), MR_EXIT_OK);
    assert_file_is("out/a", "1\n2\n3\n4\n10\n");
}

static void no_name_leaves_the_output(void **state)
{
    assert_int_equal(run(ROWS, "cat >$MR_FILES/../x", "1", "2", 1), MR_EXIT_FAILED);
    assert_int_equal(run(ROWS, "cat; ln in $MR_FILES/x", "1", "2", 1), MR_EXIT_FAILED);
    assert_int_equal(run(ROWS, "cat; cp in $MR_FILES/x", "1", "2", 1), MR_EXIT_OK);
}

static void a_zone_with_several_meanings_is_refused(void **state)
{
    separator = ' ';
    assert_int_equal(run("2024-05-31 08:15 CST\n", "cut -f1", "hour:1", "1", 1), MR_EXIT_FAILED);
    assert_int_equal(run("2024-05-31 08:15 ET\n", "cut -f1", "hour:1", "1", 1), MR_EXIT_FAILED);
    assert_int_equal(run("2024-05-31 08:15 CET\n", "cut -f1", "hour:1", "1", 1), MR_EXIT_OK);
    separator = 0;
    assert_file_is("out/part-00000", "2024-05-31T07:00\n");
}

static void a_key_without_a_certain_order_is_refused(void **state)
{
    assert_int_equal(run("a\t12/31/2023\na\t1/15/2024\n", "cat", "1", "2", 1), MR_EXIT_FAILED);
    assert_int_equal(run("a\t1717143300\na\t1600000000000\n", "cat", "1", "2t", 1), MR_EXIT_FAILED);
    assert_int_equal(run("a\t59:30\na\t1:02:03\n", "cut -f2", "1", "2", 1), MR_EXIT_FAILED);
    assert_int_equal(run("a\t10:05\na\t9:55\n", "cut -f2", "1", "2", 1), MR_EXIT_OK);
    assert_file_is("out/part-00000", "9:55\n10:05\n");
}

static void damaged_files_are_made_again(void **state)
{
    assert_int_equal(run(ROWS, "cat; echo whole >$MR_FILES/f$MR_TASK" LAST_MAY_FAIL, "1", "2", 2), MR_EXIT_FAILED);
    FILE *file = open_match(".out.mr-*/attempts/named-*/*/f0");
    assert_int_equal(ftruncate(fileno(file), 1), 0);
    fclose(file);
    assert_int_equal(resume(), MR_EXIT_OK);
    assert_file_is("out/f0", "whole\n");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, test_begin, test_end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_group_reaches_one_reducer),
        TEST(no_name_leaves_the_output),
        TEST(a_zone_with_several_meanings_is_refused),
        TEST(a_key_without_a_certain_order_is_refused),
        TEST(damaged_files_are_made_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
