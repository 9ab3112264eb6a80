/* memory.h - the problems of a cluster whose metadata outgrows the nodes' memory. */
#ifndef QFS_MONITOR_MEMORY_H
#define QFS_MONITOR_MEMORY_H

#include "admin/monitor/problem.h"

/* Returns whether the cluster has the problem memory-filling or memory-full. */
bool memory_is_filling(const struct status *leader);
void memory_problems(struct problems *list, const struct cluster_facts *f);

#endif
