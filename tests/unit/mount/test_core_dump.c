/* A process that dies of a fault leaves its core dump to a copy. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "mount/kernel/core_dump.h"
#include "mount/state.h"

enum { STACK_BYTES = 1 << 20, STEP_BYTES = 1024 };

static void overflow_stack(void)
{
    setrlimit(RLIMIT_STACK, &(struct rlimit){STACK_BYTES, STACK_BYTES});
    for (;;) *(volatile char *)__builtin_alloca(STEP_BYTES) = 0;
}

/* NOLINTNEXTLINE(clang-diagnostic-reserved-identifier): the linker requires this name */
void __wrap_mount__place_unmount(const char *point, dev_t device, bool abort);
void __wrap_mount__place_unmount(const char *point, dev_t device, bool abort)
{
    *(volatile char *)mmap(NULL, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) = 0;
}

static void fault_while_unmounting(void)
{
    static struct mount_ledger head;
    static struct mount m = {.ledger.head = &head};
    mount_unmount(&m);
    pthread_join(m.unmounter, NULL);
}

static void expect_two_deaths(void (*fault)(void), int number)
{
    int status;
    assert_int_equal(prctl(PR_SET_CHILD_SUBREAPER, 1), 0);
    if (fork() == 0) {
        setrlimit(RLIMIT_CORE, &(struct rlimit){0});
        signal(number, SIG_DFL);
        sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL);
        core_dump__delegate();
        fault();
        _exit(0);
    }
    for (int i = 0; i < 2; i++) {
        assert_true(wait(&status) > 0);
        assert_true(WIFSIGNALED(status));
        assert_int_equal(WTERMSIG(status), number);
    }
}

static void test_abort(void **state) { expect_two_deaths(abort, SIGABRT); }
static void test_stack_overflow(void **state) { expect_two_deaths(overflow_stack, SIGSEGV); }
static void test_fault_in_a_thread(void **state) { expect_two_deaths(fault_while_unmounting, SIGSEGV); }

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_abort), cmocka_unit_test(test_stack_overflow),
                                       cmocka_unit_test(test_fault_in_a_thread)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
