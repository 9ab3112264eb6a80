/* mr_identity.h - chooses the TLS identity of a coordinator or worker that was given none. An empty QUORUMFS_IDENTITY
 * keeps them from using the one that `init` or `join` has installed. */
#ifndef QFS_CLI_MR_IDENTITY_H
#define QFS_CLI_MR_IDENTITY_H

#include "mr/settings.h"

/* `job` is an output or a job's directory. `address`, on which the coordinator listens, and the list `hosts` may be
 * NULL. If there is no identity, this decides whether the job makes a key of its own. Returns 0 or an exit code. */
int mr_identity_for_job(const char *job, const char *address, const char *hosts, struct mr_settings *settings);

/* One of `job` and `address` is NULL. Returns 0 or an exit code. */
int mr_identity_for_worker(const char *job, const char *address);

/* Finds the identity file that the mount holding `path` was given, or else this machine's for that cluster. */
mr_identity_fn mr_identity_of_mount;

#endif
