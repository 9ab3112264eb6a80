/* fatal.h - ends the process with an explanation when the machine denies something that it cannot do without, such as a
 * descriptor or a thread. check() is only for this program's own mistakes. */
#ifndef QFS_UTIL_FATAL_H
#define QFS_UTIL_FATAL_H

#include <errno.h>
#include <stdbool.h>

/* Reports "cannot ACTION: REASON" and exits with code 1. */
_Noreturn void fatal_exit(const char *action, const char *reason);
_Noreturn void fatal_error(const char *action, int err);
/* Sends the report to `report` instead of stderr, unless that is NULL. */
void fatal_redirect(void (*report)(void *arg, const char *text), void *arg);

/* For a call that returns a negative errno. */
static inline void fatal_if_error(int result, const char *action)
{
    if (result < 0) fatal_error(action, result);
}

/* For a call that sets errno. */
static inline void fatal_unless(bool succeeded, const char *action)
{
    if (!succeeded) fatal_error(action, -errno);
}

#endif
