/* scrub_damage.h - `scrub --list-damaged`: names the files and snapshots that refer to lost data. */
#ifndef QFS_CLI_ADMIN_SCRUB_DAMAGE_H
#define QFS_CLI_ADMIN_SCRUB_DAMAGE_H

#include <jansson.h>

#include "admin/recover/restorable.h"

/* Searches the snapshots for intact versions of the listed files. */
void scrub_damage_search(const struct cluster *cluster, uint64_t timeout_ms, const struct at_risk *list,
                         struct restorable *out);
/* Prints a list that is not empty, and the steps that end the damage. */
void scrub_damage_print(const struct at_risk *list, const struct restorable *intact, const struct cluster_facts *f);
json_t *scrub_damage_json(const struct at_risk *list, const struct restorable *intact);

#endif
