/* signals.h - the signals that a thread blocks if it leaves signals to another. */
#ifndef QFS_UTIL_SIGNALS_H
#define QFS_UTIL_SIGNALS_H

#include <signal.h>

#define FAULT_SIGNALS SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGTRAP, SIGSYS

/* A fault whose signal is blocked bypasses its handler, which a mount needs in order to end. */
static inline sigset_t signals_all_but_faults(void)
{
    const int faults[] = {FAULT_SIGNALS};
    sigset_t set;
    sigfillset(&set);
    for (unsigned i = 0; i < sizeof faults / sizeof *faults; i++) sigdelset(&set, faults[i]);
    return set;
}

#endif
