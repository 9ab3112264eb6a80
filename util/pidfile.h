/* pidfile.h - pid files, which their process keeps locked while it runs. */
#ifndef QFS_UTIL_PIDFILE_H
#define QFS_UTIL_PIDFILE_H

#include <sys/types.h>

#include "base/base.h"

/* Takes the exclusive lock of a pid file and writes our pid: the fd (keep it open), or QE_BUSY with *holder set, or
 * -errno. */
int pidfile_lock(const char *path, pid_t *holder);
/* Between two looks at what other processes do and gives no event to wait for. */
void pause_ms(unsigned ms);
/* The pid of the process that holds the lock of this file; 0: nobody. */
pid_t pidfile_holder(const char *path);
/* Signals that process, and returns whether it did. If the holder runs in a container, its number means another process
 * here, which is left alone. */
bool pidfile_signal(const char *path, int signum);
/* SIGTERM, and after `grace_ms` SIGKILL; waits until the lock is free. False if even that did not help. */
bool pidfile_stop(const char *path, uint64_t grace_ms);

#endif
