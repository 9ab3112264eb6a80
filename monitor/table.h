/* table.h - the table of members that `quorumfs status` prints. */
#ifndef QFS_MONITOR_TABLE_H
#define QFS_MONITOR_TABLE_H

#include "cluster/cluster.h"

/* A line for each node: role, term, commit and applied index, disk. */
void status_table(FILE *to, const struct cluster_facts *f);

#endif
