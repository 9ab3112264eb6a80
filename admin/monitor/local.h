/* local.h - adds the problems that only the asking machine can see to those of its cluster: a lost address, a revoked
 * identity, a network that reaches too few members, and dead or missing mounts. `status`, the mail and the page all use
 * it. */
#ifndef QFS_MONITOR_LOCAL_H
#define QFS_MONITOR_LOCAL_H

#include "admin/monitor/problem.h"

/* Returns all problems, for the caller to free. `f` is a survey of `cluster`. A node passes its id, and is then never
 * blocked for long. A command passes 0. */
struct problems local_check(const struct cluster_facts *f, const struct cluster *cluster, uint64_t node);

#endif
