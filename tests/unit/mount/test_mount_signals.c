/* Classification of pending signals from the text of /proc/TID/status. */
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
        {SIGNAL_INTERRUPT, .process = BIT(SIGINT), .caught = BIT(SIGINT)},
        {SIGNAL_INTERRUPT, .process = BIT(SIGUSR1), .tracer = 7},
        {SIGNAL_FATAL, .thread = BIT(SIGKILL), .tracer = 7},
        {SIGNAL_FATAL, .process = BIT(SIGQUIT)},
        {SIGNAL_FATAL, .process = BIT(SIGALRM) | BIT(SIGTERM), .caught = BIT(SIGALRM)},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char text[256];
        snprintf(text, sizeof text,
                 "Name:\tx\nTracerPid:\t%d\nSigPnd:\t%016llx\nShdPnd:\t%016llx\nSigBlk:\t%016llx\nSigCgt:\t%016llx\n",
                 cases[i].tracer, cases[i].thread, cases[i].process, cases[i].blocked, cases[i].caught);
        assert_int_equal(mount__signal_classify(text), cases[i].expected);
    }
}

static void test_real_threads(void **state)
{
    assert_int_equal(mount__signal_pending(getpid()), SIGNAL_HARMLESS);
    assert_int_equal(mount__signal_pending(0), SIGNAL_INTERRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_classification), cmocka_unit_test(test_real_threads)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
