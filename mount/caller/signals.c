/* signals.c - FUSE reports that a caller has a signal but not which one, so this file reads that from /proc. */
#include "mount/caller/signals.h"

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BIT(signal) (UINT64_C(1) << ((signal)-1))

static const uint64_t not_fatal_by_default = BIT(SIGCHLD) | BIT(SIGURG) | BIT(SIGWINCH) | BIT(SIGCONT) | BIT(SIGSTOP) |
                                             BIT(SIGTSTP) | BIT(SIGTTIN) | BIT(SIGTTOU);
static const uint64_t interrupting = BIT(SIGHUP) | BIT(SIGINT) | BIT(SIGQUIT) | BIT(SIGTERM) | BIT(SIGALRM);

static uint64_t field(const char *status, const char *label)
{
    const char *at = strstr(status, label);
    return at ? strtoull(at + strlen(label), NULL, 16) : 0;
}

enum signal_effect mount__signal_classify(const char *status)
{
    uint64_t pending = field(status, "\nSigPnd:") | field(status, "\nShdPnd:");
    pending &= ~(field(status, "\nSigBlk:") | field(status, "\nSigIgn:"));
    uint64_t fatal = pending & ~field(status, "\nSigCgt:") & ~not_fatal_by_default;
    bool traced = field(status, "\nTracerPid:") != 0; /* a debugger can discard any signal except SIGKILL */
    if (fatal & BIT(SIGKILL) || (fatal && !traced)) return SIGNAL_FATAL;
    return fatal || pending & interrupting ? SIGNAL_INTERRUPT : SIGNAL_HARMLESS;
}

enum signal_effect mount__signal_pending(pid_t tid)
{
    char path[48], *status = NULL;
    size_t capacity = 0;
    snprintf(path, sizeof path, "/proc/%d/status", (int)tid);
    FILE *file = fopen(path, "re");
    if (!file) return SIGNAL_INTERRUPT;
    bool readable = getdelim(&status, &capacity, '\0', file) > 0;
    enum signal_effect effect = readable ? mount__signal_classify(status) : SIGNAL_INTERRUPT;
    free(status);
    fclose(file);
    return effect;
}
