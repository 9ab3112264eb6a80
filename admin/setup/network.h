/* network.h - chooses the addresses of a machine's node. Functions that return an exit code have printed the error. */
#ifndef QFS_SETUP_NETWORK_H
#define QFS_SETUP_NETWORK_H

#include "admin/client/cluster_spec.h"
#include "admin/client/host/machine.h"

#define NETWORK_PORT CLUSTER_DEFAULT_PORT

/* Completes HOST or HOST:PORT with `port`. Returns NULL, or why other machines cannot use the address. */
const char *network_parse(const char *given, const char *port, char out[ADDR_MAX]);
/* Sets m->node.addr and m->listen from an address, which may be NULL. The port defaults to the one that `m` has. The
 * host of a joining node may stay empty, for the leader to fill in. A status page on the old host moves along. */
int network_choose(const char *command, const char *given, struct machine *m);
/* If the machine has other addresses than m->node.addr, says which one was chosen and how to change it. */
void network_name_choice(const struct machine *m);
/* These refuse an address on which the node could not listen. */
int network_check_port(const struct machine *m);
int network_check_http(const char *addr);

#endif
