/* up.h - what `quorumfs up` and `quorumfs down` share. Each function prints its own errors. */
#ifndef QFS_CLI_UP_H
#define QFS_CLI_UP_H

#include "cli/cli.h"

#define UP_PATH_MAX 4200 /* the cluster's directory and a file name in it */
#define UP_WAIT_MS  60000

/* Locks the directory against another `up` or `down`. Returns the descriptor that holds the lock, or a negative error.
 */
int up_lock(const char *dir);
/* Asks the mount process that locks `pidfile` to exit, and waits for it. A process that does not exit is killed,
 * but a write-back mount only with `force`. Returns an exit code. */
int up_stop_mount(const char *pidfile, uint64_t wait_ms, bool force);
/* Stops the process of `up --http`, if there is one. Returns an exit code. */
int up_stop_http(const char *dir);

#endif
