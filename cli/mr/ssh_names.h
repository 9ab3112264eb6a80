/* ssh_names.h - the names under which ssh may know the machine of a member.
 *
 * A cluster knows its members by address, while a user's ssh configuration and known hosts usually have names. */
#ifndef QFS_CLI_MR_SSH_NAMES_H
#define QFS_CLI_MR_SSH_NAMES_H

#include "mr/settings.h"

#define SSH_NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

/* Sets the names of `host`, best first: aliases in the ssh configuration, `machine` itself, and the names that DNS and
 * the cluster have for it. `host_name` may be NULL. */
void ssh_names_find(const char *machine, const char *host_name, struct mr_host *host);

#endif
