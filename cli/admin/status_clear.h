/* status_clear.h - `quorumfs status --clear`. */
#ifndef QFS_CLI_STATUS_CLEAR_H
#define QFS_CLI_STATUS_CLEAR_H

#include "admin/client/cluster.h"

/* Clears the present warnings with this code for the whole cluster, and returns an exit code. */
int status_clear(const struct cluster *cluster, const char *code_name, uint64_t reply_ms);

#endif
