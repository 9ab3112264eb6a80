/* gateway_setup.h - what `quorumfs kv serve` needs before it starts: its volume and its token. Functions return an exit
 * code, and have printed the error. */
#ifndef QFS_DAEMON_GATEWAY_SETUP_H
#define QFS_DAEMON_GATEWAY_SETUP_H

#include "admin/client/volumes.h"

/* Creates the volume at "/a/b" if it is missing, with a root that only the caller may enter. It records the volume
 * in the cluster's directory `dir`, unless that is "". If a recorded volume is missing, it fails instead, because
 * programs expect their earlier keys. */
int gateway_prepare_volume(struct volumes *v, const char *path, const char *dir);
/* Returns whether it has warned that every user can enter the volume. */
bool gateway_warn_if_public(struct volumes *v, const char *path);

/* Returns the default token file of a volume, which the caller frees. Each volume has its own. */
char *gateway_token_path(const char *dir, const char *volume_path);
/* Reads the token, after creating the file if it is missing. The caller frees the token. */
int gateway_load_token(const char *file, char **token);

#endif
