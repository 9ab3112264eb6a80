/* interrupt.c - see interrupt.h. */
#include "util/interrupt.h"

#include <signal.h>
#include <stdio.h>

static volatile sig_atomic_t enabled, interrupted;

void interrupt_init(void)
{
    struct sigaction inherited;
    enabled = sigaction(SIGINT, NULL, &inherited) == 0 && inherited.sa_handler != SIG_IGN;
}

void interrupt_note(int signal_number)
{
    if (signal_number == SIGINT) interrupted = 1;
}

void interrupt_finish(void)
{
    if (!enabled || !interrupted) return;
    fflush(stdout);
    signal(SIGINT, SIG_DFL);
    raise(SIGINT);
}
