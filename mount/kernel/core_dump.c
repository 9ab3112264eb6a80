/* core_dump.c - see core_dump.h. */
#include "mount/kernel/core_dump.h"

#include <sys/prctl.h>
#include <unistd.h>

#include "util/signals.h"

enum { SPARE_STACK_BYTES = 64 * 1024 };

static void on_signal(int number)
{
    if (_Fork() == 0)
        closefrom(0);
    else
        prctl(PR_SET_DUMPABLE, 0);
    signal(number, SIG_DFL);
    raise(number);
}

static void handle(int number)
{
    struct sigaction action;
    if (sigaction(number, NULL, &action) != 0 || action.sa_handler != SIG_DFL) return;
    action = (struct sigaction){.sa_handler = on_signal, .sa_flags = SA_NODEFER | SA_ONSTACK};
    sigaction(number, &action, NULL);
}

/* The fault may be an overflow of the thread's own stack. */
static void provide_stack(void)
{
    static char spare[SPARE_STACK_BYTES];
    stack_t stack;
    if (sigaltstack(NULL, &stack) != 0 || !(stack.ss_flags & SS_DISABLE)) return;
    sigaltstack(&(stack_t){.ss_sp = spare, .ss_size = sizeof spare}, NULL);
}

void core_dump__delegate(void)
{
    const int dumping[] = {FAULT_SIGNALS, SIGABRT, SIGQUIT, SIGXCPU, SIGXFSZ};
    provide_stack();
    for (size_t i = 0; i < sizeof dumping / sizeof *dumping; i++) handle(dumping[i]);
}
