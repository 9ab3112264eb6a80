/* mr_hosts.h - what `mr run --hosts` needs to know about the cluster. */
#ifndef QFS_CLI_MR_HOSTS_H
#define QFS_CLI_MR_HOSTS_H

#include "mr/settings.h"

/* Returns NULL if `list` has the form HOST[:N],..., and otherwise what the option needs. */
const char *mr_hosts_check(const char *list);

/* Sets settings->hosts from a valid list, which may be NULL. "cluster" becomes the machines of the cluster that holds
 * `job`, an output or a job's directory. Returns 0 or an exit code. In either case the caller must call
 * mr_hosts_free(). */
int mr_hosts_prepare(const char *list, const char *job, struct mr_settings *settings);
void mr_hosts_free(struct mr_settings *settings);

#endif
