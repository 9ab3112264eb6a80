/* cgroup.h - finds the control groups that limit this process. It allocates no memory. */
#ifndef QFS_UTIL_CGROUP_H
#define QFS_UTIL_CGROUP_H

#include <stdbool.h>

/* Visits the directories of the process's group and its ancestors, both in version 2, which is `unified`, and in the
 * controller's hierarchy of version 1. Some of them may not exist. */
typedef void cgroup_visit_fn(void *arg, const char *group, bool unified);
void cgroup_walk(const char *controller, cgroup_visit_fn *visit, void *arg);

#endif
