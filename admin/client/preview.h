/* preview.h - shows the forecast (kv/space/forecast.h) for a change, and refuses one that cannot finish.
 *
 * The functions that take a client need a successful admin_find_leader(). Those that return an exit code have printed
 * the error. */
#ifndef QFS_CLUSTER_PREVIEW_H
#define QFS_CLUSTER_PREVIEW_H

#include "admin/client/admin.h"
#include "kv/space/safety.h"

/* `change` may be NULL. */
struct forecast preview_forecast(const struct cluster_facts *f, const struct forecast_change *change);
/* Prints the space and the failures survived, before and after the change. */
void preview_print(const struct admin *j, const struct forecast_change *change);
/* Sets change->join from the status of a node. If it does not reply, its size stays unknown. */
void preview_candidate(struct admin *j, uint64_t id, const char *addr, struct forecast_change *change);
/* Refuses a change that raises the number of copies beyond the space. */
int preview_check_copies(const struct admin *j, const struct forecast_change *change);
/* Refuses a new member that is too small. */
int preview_check_join(const struct admin *j, const struct forecast_change *change);
/* Prints a line if `auto` keeps fewer copies than the members now allow. */
void preview_suggest_copies(FILE *to, const struct cluster_facts *f);
/* Returns NULL if every file stays readable and writes continue after the change. Otherwise it returns the reason,
 * which the caller frees. It needs no leader. */
char *preview_objection(const struct cluster_facts *f, const struct forecast_change *change);
/* A new member restores a copy that a removal has cost. If that would lower the space, this makes `auto` keep the
 * present number instead, warns of it, and refreshes the facts. */
int preview_keep_space(struct admin *j, const struct forecast_change *change);

#endif
