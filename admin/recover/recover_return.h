/* recover_return.h - brings the data of a stopped node back into a cluster that has continued without it. All
 * functions return an exit code and have printed any error. Without `yes`, they change nothing and fail. */
#ifndef QFS_CLI_ADMIN_RECOVER_RETURN_H
#define QFS_CLI_ADMIN_RECOVER_RETURN_H

#include "admin/client/admin.h"
#include "admin/recover/recover_survivor.h"

/* Makes the directory a fenced member of the cluster that `recover` has made from another survivor. `address` may be
 * NULL. */
int recover_rejoin(struct survivor *s, const struct cluster *cluster, const char *address, bool yes);
/* Its two steps that need no network. `member` is the cluster's node with the survivor's id, or NULL. */
int recover_check_rejoin(const struct survivor *s, const struct kv_fork *fork, const struct node_facts *member);
int recover_enter(struct survivor *s, const struct kv_fork *fork, uint64_t cluster);
/* Copies the file data that the first directory should have and lacks from all the others. */
int recover_copy_to_first(struct survivors *all, bool yes);

#endif
