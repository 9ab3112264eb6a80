/* space.h - reports the members' states of shortage (kv/space/shortage.h), and a cluster that refuses writes. */
#ifndef QFS_ADMIN_MONITOR_SPACE_H
#define QFS_ADMIN_MONITOR_SPACE_H

#include "admin/monitor/problem.h"

/* Returns whether a lack of disk space explains that the member lags, lacks data or has stopped fetching it. Its
 * shortage is then reported in place of those problems, which a restart would only exchange for each other. */
bool space_holds_back(const struct node_facts *n);
void space_member_problems(struct problems *list, const struct cluster_facts *f, const struct node_facts *n);
/* `copies` is NULL if the leader does not report them. */
/* Adds parity to the remedies for a full cluster, if the members could code and most data is in copies. */
void space_advise_parity(struct problems *list, const struct cluster_facts *f);
void space_cluster_problems(struct problems *list, const struct cluster_facts *f,
                            const struct kv_copies_status *copies);

#endif
