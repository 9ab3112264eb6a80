/* watchdog.h - a process that runs a command, and ends the command's process group before a deadline.
 *
 * Its parent asks the mount for each new deadline, and may block in that call for any time. The watchdog does not touch
 * a file while the command runs. It shares the parent's descriptors, so the lock stays held until both have ended. */
#ifndef QFS_CLI_LOCK_WATCHDOG_H
#define QFS_CLI_LOCK_WATCHDOG_H

#include <signal.h>

#include "base/base.h"

/* The command gets SIGTERM this long before the deadline. */
#define WATCHDOG_NOTICE_NS (2500 * NS_PER_MS)

struct watchdog {
    pid_t pid;
    int deadlines; /* a pipe to the process */
};

/* The clock of deadlines. It keeps running while the machine is suspended. */
uint64_t watchdog_now(void);
/* Returns 0 or a negative errno. From now on, the signals that ask this process to stop are passed to the command. */
int watchdog_start(struct watchdog *w, char *const *command, uint64_t deadline);
/* A deadline that is earlier than the current one is ignored. */
void watchdog_extend(const struct watchdog *w, uint64_t deadline);
bool watchdog_ends_within(const struct watchdog *w, int ms);
/* Kills the command if it still runs, and waits until its process group is gone. Returns the command's exit code, or
 * EXIT_UNREACHABLE if it had to be stopped. */
int watchdog_finish(const struct watchdog *w);

#endif
