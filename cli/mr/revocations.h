/* revocations.h - keeps a copy of a cluster's revoked certificates in a process that is not a node. */
#ifndef QFS_CLI_REVOCATIONS_H
#define QFS_CLI_REVOCATIONS_H

#include "mr/tls.h"

/* The cluster is that of cluster_of_path(). Its list is read every second, and the copy stays in force during an
 * outage. */
mr_follow_fn revocations_follow;

#endif
