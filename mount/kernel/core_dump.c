/* core_dump.c - see core_dump.h. */
#include "mount/kernel/core_dump.h"

#include <sys/prctl.h>
#include <unistd.h>

static const int faults[] = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGTRAP, SIGSYS};
static const int requests[] = {SIGABRT, SIGQUIT, SIGXCPU, SIGXFSZ};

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
    action = (struct sigaction){.sa_handler = on_signal, .sa_flags = SA_NODEFER};
    sigaction(number, &action, NULL);
}

void core_dump__delegate(void)
{
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) handle(faults[i]);
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) handle(requests[i]);
}

sigset_t core_dump__all_but_faults(void)
{
    sigset_t set;
    sigfillset(&set);
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) sigdelset(&set, faults[i]);
    return set;
}
