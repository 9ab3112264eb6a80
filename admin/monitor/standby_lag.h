/* standby_lag.h - how far the standbys are behind, as the source or the standby itself sees it. */
#ifndef QFS_MONITOR_STANDBY_LAG_H
#define QFS_MONITOR_STANDBY_LAG_H

#include "admin/monitor/problem.h"

void standby_problems(struct problems *list, const struct cluster_facts *f);
void standby_print(FILE *to, const struct status *leader);
/* Sets the fields `site` and `standbys`. */
void standby_set_json(const struct cluster_facts *f, json_t *object);
/* Returns whether the cluster is a standby. */
bool standby_is_site(const struct cluster_facts *f);
/* Returns the name of the cluster's standby that is least behind, or NULL. */
const char *standby_with_copy(const struct cluster_facts *f);

#endif
