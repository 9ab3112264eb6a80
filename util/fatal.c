/* fatal.c - see fatal.h. */
#include "util/fatal.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/base.h"

static void (*reporter)(void *arg, const char *text);
static void *reporter_arg;

void fatal_redirect(void (*report)(void *arg, const char *text), void *arg)
{
    reporter = report;
    reporter_arg = arg;
}

void fatal_exit(const char *action, const char *reason)
{
    char text[512];
    snprintf(text, sizeof text, "cannot %s: %s", action, reason);
    if (reporter)
        reporter(reporter_arg, text);
    else
        fprintf(stderr, "quorumfs: %s\n", text);
    _exit(EXIT_FAILURE);
}

static const char *advice(int err)
{
    switch (-err) {
    case EMFILE:
        return "; raise `ulimit -n`";
    case EAGAIN:
        return "; raise `ulimit -u` or the container's limit on processes";
    case EFBIG:
        return "; raise `ulimit -f`";
    case ENOMEM:
        return "; free some memory, or raise `ulimit -v`";
    case ENOSYS:
    case EPERM:
        return "; the kernel is too old, or a sandbox forbids the call";
    default:
        return "";
    }
}

void fatal_error(const char *action, int err)
{
    char reason[256];
    snprintf(reason, sizeof reason, "%s%s", err_text(err), advice(err));
    fatal_exit(action, reason);
}
