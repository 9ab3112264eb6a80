/* identity.h - selects the TLS identity of this process. It is passed on in the environment, where event loops and
 * child processes find it. Functions that return an exit code have printed the error. */
#ifndef QFS_CLUSTER_IDENTITY_H
#define QFS_CLUSTER_IDENTITY_H

#include "admin/client/cluster.h"

/* Removes --identity FILE from the arguments that precede "--", and selects that file. */
int cli_identity_option(int *argc, char **argv);
/* Checks the file and makes it this process's identity. */
int cli_identity_select(const char *path);
/* For a command that uses only unix sockets: refuses an identity named on the command line, which would have no effect.
 */
int cli_identity_unused(void);
/* Returns true if the identity comes from an option, as opposed to the environment. */
bool cli_identity_is_named(void);
/* Describes the identity in use, after checking it. Without one, the role is ROLE_UNRESTRICTED. */
int cli_identity(struct identity *out);
/* Returns the key of the volume to which the identity in use is confined, or "". It checks no file. */
const char *cli_identity_volume(void);
/* Applies the option --volume to an identity that is about to be issued. */
int cli_identity_confine(const char *command, struct identity *id, const char *volume);
/* Returns true if a certificate that expires at this time should be renewed now. */
bool cli_expires_soon(int64_t expires);

#endif
