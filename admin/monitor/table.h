/* table.h - the table of members that `quorumfs status` prints. */
#ifndef QFS_MONITOR_TABLE_H
#define QFS_MONITOR_TABLE_H

#include "admin/client/cluster.h"

/* Returns "voter", "witness" or "learner", or why the node is none of them now: "fenced", "unformed" or "none". */
const char *status_role(const struct cluster_facts *f, const struct node_facts *n);
/* A line for each node: state, role, host, term, commit and applied index, disk. */
void status_table(FILE *to, const struct cluster_facts *f);

#endif
