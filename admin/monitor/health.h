/* health.h - decides whether a cluster is healthy, for `status --check`, /health and the status page. */
#ifndef QFS_MONITOR_HEALTH_H
#define QFS_MONITOR_HEALTH_H

#include <jansson.h>

#include "admin/client/cluster.h"
#include "admin/client/words.h"
#include "admin/monitor/problem.h"

/* Why operations hang although a majority of the voters follows a leader, or NULL. */
const char *health_outage(const struct cluster_facts *f);
/* Returns true if the cluster completes operations. */
bool health_has_quorum(const struct cluster_facts *f);
/* The number of further members that can fail while every file stays readable and writes continue. */
unsigned health_survives(const struct cluster_facts *f);
/* The same as a phrase, such as "survives 1 failure: 3 of 3 voters working". */
struct words health_summary(const struct cluster_facts *f);
/* The number of committed entries that a member lacks according to the leader, or 0 without a leader. */
uint64_t health_lag(const struct cluster_facts *f, const struct node_facts *n);
/* Returns all problems and the warnings that have not been cleared. The caller frees the list. */
struct problems health_check(const struct cluster_facts *f);
/* The same, with remedies that can be pasted on the machine of `reader`. */
struct problems health_check_for(const struct cluster_facts *f, struct problem_reader reader);
/* Why a node cannot take part in its cluster, judged from its own status alone, or NULL if it can. */
const char *health_node_fault(const struct node_facts *n);

#endif
