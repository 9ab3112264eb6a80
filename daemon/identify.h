/* identify.h - finds the cluster of a mount that release 0.3.0 serves, whose ledger has no cluster id. */
#ifndef QFS_DAEMON_IDENTIFY_H
#define QFS_DAEMON_IDENTIFY_H

#include "daemon/succession.h"

/* Stores the id in the ledger if the cluster that answers has the session of the mount. It does nothing for a newer
 * ledger. Returns an exit code after printing any error. */
int identify_cluster(struct mount_ledger *ledger, const struct cluster *cluster, const char *point);

#endif
