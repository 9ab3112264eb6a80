/* warnings.h - finds what needs the operator soon, although it does not degrade the cluster. */
#ifndef QFS_MONITOR_WARNINGS_H
#define QFS_MONITOR_WARNINGS_H

#include "admin/monitor/problem.h"

/* Appends the warnings to a list that has the other problems. A warning stays when a more severe problem follows it. */
void warnings_find(struct problems *list, const struct cluster_facts *f);
/* Removes those that the operator has cleared. */
void warnings_drop_cleared(struct problems *list, const struct cluster_facts *f);

#endif
