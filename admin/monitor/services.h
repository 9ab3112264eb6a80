/* services.h - describes the services of volumes for `quorumfs service`, the status page and health. */
#ifndef QFS_MONITOR_SERVICES_H
#define QFS_MONITOR_SERVICES_H

#include "admin/monitor/problem.h"
#include "kv/service.h"

const char *service_state_name(enum kv_service_state state);
/* Returns a word such as "waiting" or "absent". */
const char *service_machine_state_name(const struct kv_service *service, const struct kv_service_machine *machine);
/* Returns why it does not run, such as "host1 has given up, because ...". The caller frees it. */
char *service_explain(const struct kv_service *service);
json_t *service_json(const struct kv_service *service);
/* Returns an array of all services that the leader has reported. */
json_t *services_json(const struct cluster_facts *f);
/* Adds the warnings about a volume's service. Returns false if it has none that should run. */
bool services_check(struct problems *list, const struct status_volume *row, unsigned members);

#endif
