/* recovered.h - the part of `quorumfs recover` that concerns a machine made by `init` or `join`. */
#ifndef QFS_SETUP_RECOVERED_H
#define QFS_SETUP_RECOVERED_H

#include "admin/client/host/machine.h"

/* Returns true if a machine on this host has its data in `data`, and loads that machine. */
bool recovered_find_machine(const char *data, struct machine *m);
/* Makes the machine's node the only member that it knows, and prints the next steps. With `rejoin`, the other
 * nodes can return with their data. This and the next two functions return an exit code. */
int recovered_continue(const struct machine *m, const char *address, bool rejoin);
/* The same for a machine that returns to a recovered cluster with these members. */
int recovered_rejoin(const struct machine *m, const char *address, const struct cluster *members);
/* Selects the machine's strongest identity, unless the process has one. */
int recovered_select_identity(const struct machine *m);
/* Gives the files that root has created in a data directory to the directory's owner, as whom the node runs. */
void recovered_restore_owner(const char *data);

#endif
