/* kept_pages.h - finds the data that mounts keep only in their memory, for commands that would omit or lose it. */
#ifndef QFS_CLUSTER_KEPT_PAGES_H
#define QFS_CLUSTER_KEPT_PAGES_H

#include "admin/client/cluster.h"
#include "kv/proto/kept.h"

/* Prints a warning for each file whose kept pages `copy` lacks, and returns whether there is one. */
bool kept_pages_warn(struct kv_waiter waiter, const char *copy);

/* Returns why the machines of these members must not stop, for the caller to free, or NULL. It needs a leader. */
char *kept_pages_objection(const struct cluster *cluster, const struct cluster_facts *f, const uint64_t *ids,
                           size_t count);

/* Has all mounts write back their dirty pages, so that each is either stored or kept, and warns of those that do not.
 * With an identity that is confined to a volume, it reaches only this machine's mounts. */
void kept_pages_write_back(struct cli_client *client, const struct cluster *cluster, uint64_t timeout_ms);
/* Does that for one mount of this machine. Without `force`, it then fails with a message if the mount keeps pages. It
 * waits while they are being written. Returns an exit code. */
int kept_pages_check_mount(const char *point, bool force);
/* The same for the processes that have outlived a mount of the cluster in `dir`. */
int kept_pages_check_unmounted(const char *dir, bool force);
/* The same for those and for all its mounts on this machine. */
int kept_pages_check_machine(const char *dir, bool force);
/* The same for those processes and the mount at `point`, which may be NULL, in a command that has no --force. */
int kept_pages_check_remount(const char *dir, const char *point);

#endif
