/* A refusal concerns the ancestors of the refused process, and finding them again costs no system call. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mount/refusals.h"
#include "util/descendants.h"

enum { REFUSED_USER = 1000, ASKING_USER = 1001 };

static void *refuse_own_thread(void *refusals)
{
    refusals_note(refusals, REFUSED_USER, gettid(), NS_PER_S);
    return NULL;
}

static void test_a_thread_counts_for_its_process_and_its_parent(void **state)
{
    struct refusals r = {0};
    pthread_t thread;
    if (!descendants_are_visible()) skip();
    assert_int_equal(pthread_create(&thread, NULL, refuse_own_thread, &r), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(refusals_last(&r, ASKING_USER, getpid()), NS_PER_S);
    if (getppid()) assert_int_equal(refusals_last(&r, ASKING_USER, getppid()), NS_PER_S);
    refusals_free(&r);
}

/* The child has left /proc after its first refusal, so only the mount's memory can lead to its parent. */
static void test_a_parent_is_remembered_for_a_second(void **state)
{
    struct refusals r = {0};
    if (!descendants_are_visible()) skip();
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) _exit(0);
    refusals_note(&r, REFUSED_USER, child, NS_PER_S);
    assert_int_equal(waitpid(child, NULL, 0), child);
    refusals_note(&r, REFUSED_USER, child, 2 * NS_PER_S - 1);
    assert_int_equal(refusals_last(&r, ASKING_USER, getpid()), 2 * NS_PER_S - 1);
    refusals_note(&r, REFUSED_USER, child, 2 * NS_PER_S);
    assert_int_equal(refusals_last(&r, ASKING_USER, getpid()), 2 * NS_PER_S - 1);
    assert_int_equal(refusals_last(&r, 0, getpid()), 2 * NS_PER_S);
    refusals_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_thread_counts_for_its_process_and_its_parent),
        cmocka_unit_test(test_a_parent_is_remembered_for_a_second),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
