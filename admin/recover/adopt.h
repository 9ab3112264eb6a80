/* adopt.h - examines the data directory that `init --adopt` is to take over. */
#ifndef QFS_RECOVER_ADOPT_H
#define QFS_RECOVER_ADOPT_H

#include "admin/client/host/machine.h"

/* Refuses m->data unless it holds the intact only member of a cluster. It changes no file, and gives `m` the node's id
 * and stores. Returns an exit code. */
int adopt_examine(struct machine *m);

#endif
