/* check_thin.h - checks the rules for thin entries (docs/dev/STORAGE.md) against the servers' disks. */
#ifndef QFS_SIM_CHECK_THIN_H
#define QFS_SIM_CHECK_THIN_H

#include "sim/cluster.h"

/* The entry is being stored thin. After a power cut, every majority of the voters would have its live data, unless its
 * band has keepers or a fault has destroyed it. `command` is the entry as the leader proposed it. */
void sim_check_thin_append(struct sim_cluster *c, uint64_t index, struct slice command);
/* The server reports itself filled, so it has the live data of this thin entry, or the band's keepers do. */
void sim_check_thin_filled(const struct sim_server *s, uint64_t index);
/* The server has just started, and knows that each of its thin entries is committed. */
void sim_check_thin_recovered(const struct sim_server *s);

#endif
