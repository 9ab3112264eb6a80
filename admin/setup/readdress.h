/* readdress.h - changes the address of a member, for `quorumfs address` and for a repeated `init` or `join`. */
#ifndef QFS_SETUP_READDRESS_H
#define QFS_SETUP_READDRESS_H

#include "admin/client/host/machine.h"
#include "admin/setup/setup.h"

/* The caller holds the machine's lock. Prints its error and returns an exit code. */
int readdress(struct machine *m, const struct address_request *request);
/* Takes into `members` the address of a peer, and those of the members that reply where that peer expects them. Returns
 * 0 or the error of the connection, and prints nothing. */
int readdress_learn(struct io_loop *loop, const char *peer, struct cluster *members);

#endif
