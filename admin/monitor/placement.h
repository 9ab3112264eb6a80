/* placement.h - shows the copies of the file data and their moves, for `copies`, `status` and the status page. */
#ifndef QFS_MONITOR_PLACEMENT_H
#define QFS_MONITOR_PLACEMENT_H

#include <jansson.h>

#include "admin/monitor/problem.h"

/* Prints the number of copies, the bytes that have each number, and what is moving. */
void placement_print(FILE *to, const struct cluster_facts *f, const struct kv_copies_status *status);
/* Prints the minimum and the delay before a repair. */
void placement_print_rules(FILE *to, const struct kv_copies *settings);
/* Prints the setting for parity, its progress, the space that it saves, and any other code that data still has. */
void placement_print_parity(FILE *to, const struct cluster_facts *f, const struct kv_copies_status *status);
json_t *placement_parity_json(const struct kv_copies_status *status);
/* Returns a new object, whose fields quorumfs-json(7) lists. */
json_t *placement_json(const struct status *leader);
/* Appends a problem for each missing copy and each move that cannot proceed. */
void placement_problems(struct problems *list, const struct cluster_facts *f, const struct kv_copies_status *status);
/* Appends a warning if data lacks the space to change its code. `status` may be NULL. */
void placement_warnings(struct problems *list, const struct kv_copies_status *status);
/* Returns whether the number of copies decides how much data fits. Otherwise a majority of the disks does. */
bool placement_limits_space(const struct kv_copies_status *status);
/* Appends the reason why no space is available. */
void placement_shortage(struct problems *list, const struct cluster_facts *f, const struct kv_copies_status *status);
/* Reports it and returns true if writes fail because too few storage members are running. */
bool placement_lacks_members(struct problems *list, const struct kv_copies_status *status);

#endif
