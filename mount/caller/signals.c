/* signals.c - FUSE reports that a caller has a signal but not which one, so this file reads that from /proc. */
#include "mount/caller/signals.h"

#include <signal.h>

#define BIT(signal) (UINT64_C(1) << ((signal)-1))

static const uint64_t not_fatal_by_default = BIT(SIGCHLD) | BIT(SIGURG) | BIT(SIGWINCH) | BIT(SIGCONT) | BIT(SIGSTOP) |
                                             BIT(SIGTSTP) | BIT(SIGTTIN) | BIT(SIGTTOU);
static const uint64_t interrupting = BIT(SIGINT) | BIT(SIGQUIT);
static const uint64_t routine = BIT(SIGALRM) | BIT(SIGHUP) | BIT(SIGTERM);

enum signal_effect mount__signal_classify(const struct proc_status *status)
{
    uint64_t pending = status->pending & ~(status->blocked | status->ignored);
    uint64_t fatal = pending & ~status->caught & ~not_fatal_by_default;
    /* A debugger can discard any signal except SIGKILL. */
    if (fatal & BIT(SIGKILL) || (fatal && !status->tracer)) return SIGNAL_FATAL;
    if (fatal || pending & interrupting) return SIGNAL_INTERRUPT;
    return pending & routine ? SIGNAL_ROUTINE : SIGNAL_HARMLESS;
}

enum signal_effect mount__signal_pending(pid_t tid)
{
    struct proc_status status;
    return proc_is_own() && proc_status(tid, &status) ? mount__signal_classify(&status) : SIGNAL_UNKNOWN;
}
