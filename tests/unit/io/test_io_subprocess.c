/* The runner tells a program's exit code from a signal, a time limit and a failed start, and gives it a clean start. */
#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <sys/mman.h>
#include <unistd.h>

#include "util/subprocess.h"

static int shell(const char *script, const struct subprocess_options *options)
{
    return subprocess_run((const char *[]){"sh", "-c", script, NULL}, options);
}

static void test_ends(void **state)
{
    assert_int_equal(shell("exit 0", NULL), 0);
    assert_int_equal(shell("exit 3", &(struct subprocess_options){.limit_ms = 60000}), 3);
    assert_int_equal(shell("kill -KILL $$", NULL), SUBPROCESS_SIGNAL + SIGKILL);
    assert_int_equal(shell("exec sleep 600", &(struct subprocess_options){.limit_ms = 20}), -ETIMEDOUT);
    assert_int_equal(subprocess_run((const char *[]){"/dev/null/absent", NULL}, NULL), -ENOTDIR);
}

static void test_descriptors(void **state)
{
    char text[16] = "";
    const int input = memfd_create("input", 0), output = memfd_create("output", 0);
    assert_int_equal(pwrite(input, "in ", 3, 0), 3);
    assert_int_equal(dup2(output, 9), 9);
    const struct subprocess_options streams = {.input = input, .output = output, .errors = SUBPROCESS_NULL};
    assert_int_equal(shell("cat; echo lost >&2; echo lost >&9; printf out", &streams), 0);
    assert_int_equal(pread(output, text, sizeof text - 1, 0), strlen("in out"));
    assert_string_equal(text, "in out");
    close(input);
    close(output);
    close(9);
}

static void test_signals(void **state)
{
    sigset_t blocked;
    sigemptyset(&blocked);
    sigaddset(&blocked, SIGTERM);
    sigprocmask(SIG_BLOCK, &blocked, NULL);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGCHLD, SIG_IGN);
    assert_int_equal(shell("kill -TERM $$", NULL), SUBPROCESS_SIGNAL + SIGTERM);
    assert_int_equal(shell("kill -PIPE $$", NULL), SUBPROCESS_SIGNAL + SIGPIPE);
    sigprocmask(SIG_UNBLOCK, &blocked, NULL);
}

static void test_enter(void **state)
{
    assert_int_equal(shell("test $(pwd -P) = /dev", &(struct subprocess_options){.enter = chdir, .arg = "/dev"}), 0);
    assert_int_equal(shell("exit 0", &(struct subprocess_options){.enter = chdir, .arg = "/dev/null"}), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ends),
        cmocka_unit_test(test_descriptors),
        cmocka_unit_test(test_signals),
        cmocka_unit_test(test_enter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
