/* identities.h - obtains the identities of a machine. Each function prints its error and returns an exit code. */
#ifndef QFS_SETUP_IDENTITIES_H
#define QFS_SETUP_IDENTITIES_H

#include "admin/client/host/machine.h"

/* For `init`: creates the CA and the identities, and sets m->token. */
int identities_create(struct machine *m);
/* For `init`, once its node runs: records the machine in the cluster like one that has joined. */
int identities_register(const struct machine *m);
/* For `join`: spends the token, stores the identities and the members, and completes m->node. If the token is
 * refused, the error advises the command `again`. */
int identities_request(struct machine *m, const struct token *token, const char *again, const struct cluster *cluster);
bool identities_exist(const struct machine *m);
/* Deletes the identities and the CA. */
int identities_remove(const struct machine *m);

#endif
