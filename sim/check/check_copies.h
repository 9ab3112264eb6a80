/* check_copies.h - checks that a server which counts as a copy has the file data. */
#ifndef QFS_SIM_CHECK_COPIES_H
#define QFS_SIM_CHECK_COPIES_H

#include "sim/cluster.h"

/* Fails the run if the server lacks live data of an entry that it has applied, although the most advanced server has
 * it. `event` says what made the server count as a copy. */
void sim_check_copy(const struct sim_server *s, const char *event);
/* Returns whether a running server has this live range, or its column of it by its own row of the band. */
bool sim_has_share(const struct sim_server *s, struct node_range r);

#endif
