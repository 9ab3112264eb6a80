/* subprocess.h - starts child processes and waits for them, for code that has no event loop. */
#ifndef QFS_UTIL_SUBPROCESS_H
#define QFS_UTIL_SUBPROCESS_H

#include <stdint.h>
#include <sys/types.h>

#define SUBPROCESS_NULL   (-1) /* stands for /dev/null */
#define SUBPROCESS_SIGNAL 128  /* is added to the number of the signal that has ended a program, as in a shell */

struct subprocess_options {
    int input, output, errors;     /* They are redirected in this order. With 0, the program gets the caller's. */
    uint64_t limit_ms;             /* Unless it is 0, the program is killed after this time. */
    int (*enter)(const char *arg); /* If it is set, the new process calls it first, and fails unless it returns 0. */
    const char *arg;
};

/* Runs a program, which is searched in PATH. It inherits no further descriptor and no blocked signal, and does not
 * ignore SIGPIPE. `options` may be NULL. Returns the exit code, -ETIMEDOUT at the limit, or another negative errno if
 * the program could not be started. */
int subprocess_run(const char *const *argv, const struct subprocess_options *options);

/* Like fork(2), but the child receives `signum` when the calling thread ends. */
pid_t subprocess_fork(int signum);

/* Returns the child's wait status, or a negative errno. */
int subprocess_wait(pid_t child);

#endif
