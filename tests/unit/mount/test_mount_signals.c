/* The parser of /proc/TID/status, and the classification of pending signals. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

#include "mount/caller/signals.h"

#define BIT(signal) (1ULL << ((signal)-1))

static void test_classification(void **state)
{
    static const struct {
        enum signal_effect expected;
        int tracer;
        unsigned long long thread, process, blocked, caught;
    } cases[] = {
        {SIGNAL_HARMLESS, .thread = 0},
        {SIGNAL_HARMLESS, .process = BIT(SIGTSTP)},
        {SIGNAL_HARMLESS, .process = BIT(SIGCHLD), .caught = BIT(SIGCHLD)},
        {SIGNAL_HARMLESS, .thread = BIT(SIGPROF), .caught = BIT(SIGPROF)},
        {SIGNAL_HARMLESS, .process = BIT(SIGTERM), .blocked = BIT(SIGTERM)},
        {SIGNAL_HARMLESS, .process = BIT(SIGVTALRM), .caught = BIT(SIGVTALRM)},
        {SIGNAL_ROUTINE, .process = BIT(SIGALRM), .caught = BIT(SIGALRM)},
        {SIGNAL_ROUTINE, .process = BIT(SIGALRM), .caught = BIT(SIGALRM), .tracer = 7},
        {SIGNAL_ROUTINE, .process = BIT(SIGHUP), .caught = BIT(SIGHUP)},
        {SIGNAL_ROUTINE, .process = BIT(SIGTERM), .caught = BIT(SIGTERM)},
        {SIGNAL_INTERRUPT, .process = BIT(SIGQUIT) | BIT(SIGTERM), .caught = BIT(SIGQUIT) | BIT(SIGTERM)},
        {SIGNAL_FATAL, .process = BIT(SIGHUP)},
        {SIGNAL_FATAL, .process = BIT(SIGALRM)},
        {SIGNAL_INTERRUPT, .process = BIT(SIGALRM) | BIT(SIGINT), .caught = BIT(SIGALRM) | BIT(SIGINT)},
        {SIGNAL_INTERRUPT, .process = BIT(SIGINT), .caught = BIT(SIGINT)},
        {SIGNAL_INTERRUPT, .process = BIT(SIGUSR1), .tracer = 7},
        {SIGNAL_FATAL, .thread = BIT(SIGKILL), .tracer = 7},
        {SIGNAL_FATAL, .process = BIT(SIGQUIT)},
        {SIGNAL_FATAL, .process = BIT(SIGALRM) | BIT(SIGTERM), .caught = BIT(SIGALRM)},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char text[256];
        snprintf(text, sizeof text,
                 "Uid:\t0\t0\t0\t0\nTracerPid:\t%d\nSigPnd:\t%016llx\nShdPnd:\t%016llx\nSigBlk:\t%016llx\nSigCgt:\t%"
                 "016llx\n",
                 cases[i].tracer, cases[i].thread, cases[i].process, cases[i].blocked, cases[i].caught);
        struct proc_status status;
        assert_true(proc_status_parse(text, &status));
        assert_int_equal(mount__signal_classify(&status), cases[i].expected);
    }
}

static void test_fields(void **state)
{
    struct proc_status status;
    assert_true(
        proc_status_parse("Name:\tPPid:\t9 x\nPPid:\t12\nTracerPid:\t10\nUid:\t1\t2\t3\t4\nCapEff:\t1f", &status));
    assert_string_equal(status.name, "PPid:\t9 x");
    assert_int_equal(status.parent, 12);
    assert_int_equal(status.tracer, 10);
    assert_int_equal(status.real_uid, 1);
    assert_int_equal(status.fs_uid, 4);
    assert_int_equal(status.capabilities, 0x1f);
    assert_false(proc_status_parse("Name:\tmount\n", &status));
    assert_false(proc_status_parse("Uid:\t0\t0\nGid:\t0\t0\t0\t0\n", &status));
    assert_true(proc_status(getpid(), &status));
    assert_int_equal(status.parent, getppid());
}

static void test_real_threads(void **state)
{
    assert_int_equal(mount__signal_pending(getpid()), SIGNAL_HARMLESS);
    assert_int_equal(mount__signal_pending(0), SIGNAL_UNKNOWN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_classification), cmocka_unit_test(test_fields),
                                       cmocka_unit_test(test_real_threads)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
