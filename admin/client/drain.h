/* drain.h - moves a member's file data to the other members before it is removed.
 *
 * The cluster records a drain, so it continues if the command is interrupted, and a repeated command waits for it
 * again. A command that is refused cancels the drain that it has started. Functions that return an exit code have
 * printed the error, and need a successful admin_find_leader(). */
#ifndef QFS_CLUSTER_DRAIN_H
#define QFS_CLUSTER_DRAIN_H

#include "admin/client/admin.h"
#include "kv/space/removal.h"

/* Refuses a removal that cannot succeed, and changes nothing. `succeeded` says that a node that is not a member yet
 * will take its place. */
int drain_check(struct admin *j, uint64_t id, bool succeeded);
/* The same for change->leave and a known successor. With j->dry_run, it also prints the forecast. */
int drain_check_change(struct admin *j, const struct forecast_change *change);
/* Returns 0 once the member can be removed. With j->force, it gives up on data that cannot move, lists the files that
 * lose their last copy, and sets j->abandons. */
int drain_run(struct admin *j, uint64_t id, bool succeeded);
/* Call it after a step that follows drain_run() has failed with `code`. It returns `code`. */
int drain_abort(struct admin *j, uint64_t id, int code);
int drain_cancel(struct admin *j, uint64_t id);
/* Waits while the cluster restores missing copies, and warns if it cannot. */
void drain_await_repair(struct admin *j);
/* Lists on stderr the files whose only copy is on the member, if there are any. */
void drain_list_last_copies(const struct cluster_facts *f, uint64_t id);
/* Warns if the change, which removes a member, lowers the number of copies. */
void drain_announce(const struct admin *j, const struct forecast_change *change);

#endif
