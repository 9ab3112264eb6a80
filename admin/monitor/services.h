/* services.h - describes the services of volumes for `quorumfs service`, the status page and health. */
#ifndef QFS_MONITOR_SERVICES_H
#define QFS_MONITOR_SERVICES_H

#include "admin/client/member_name.h"
#include "admin/monitor/problem.h"
#include "kv/proto/service.h"

const char *service_state_name(enum kv_service_state state);
/* Returns a word such as "waiting" or "absent". */
const char *service_machine_state_name(const struct kv_service *service, const struct kv_service_machine *machine);
/* Any writer can report the texts of a service, so they must not pass for an advised command. */
struct member_words service_words(struct slice text);
/* Prints the lines of a description. */
void service_print_lines(struct kv_service_description description, const char *indent);
/* Returns why a machine that is present cannot take the service, such as "host2 is drained". The caller frees it. */
char *service_obstacle(const struct kv_service_machine *machine);
/* Returns why it does not run, such as "host1 has given up, because ...". The caller frees it. */
char *service_explain(const struct kv_service *service);
/* Returns why it should not move while its machine reports a file outside the mount points. The caller frees it. */
char *service_explain_outside(const struct kv_service *service);
json_t *service_json(const struct kv_service *service);
bool services_exist(const struct cluster_facts *f);
/* Returns an array of all services that the leader has reported. */
json_t *services_json(const struct cluster_facts *f);
/* Adds the warnings about a volume's service. Returns false if it has none that should run. */
bool services_check(struct problems *list, const struct status_volume *row, unsigned members);
/* Returns why a running service needs the machines of these members, or NULL. The caller frees it. */
char *services_objection(const struct cluster_facts *f, const uint64_t *members, size_t count);

#endif
