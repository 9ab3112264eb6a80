/* ok_to_stop.h - `quorumfs member ok-to-stop`. */
#ifndef QFS_CLI_ADMIN_OK_TO_STOP_H
#define QFS_CLI_ADMIN_OK_TO_STOP_H

#include "admin/client/admin.h"

/* `names` are ids or host names. It prints the verdict, and returns the exit code. */
int ok_to_stop(struct admin *j, char **names, int count, const char *zone, uint64_t wait_ms);

#endif
