/* clients.h - adds up what the nodes have counted for each mount and client. quorumfs-json(7) describes the fields. */
#ifndef QFS_MONITOR_CLIENTS_H
#define QFS_MONITOR_CLIENTS_H

#include <jansson.h>

#include "admin/client/cluster.h"

/* Returns an object that maps the id of each client to its description and totals. */
json_t *clients_json(const struct cluster_facts *f, bool only_mounts);
/* Returns the same, with the rates since an earlier survey in the object "per_second" of each client. */
json_t *clients_rates_json(const struct cluster_facts *f, const struct cluster_facts *before, double seconds);

#endif
