/* upkeep.h - keeps a mount able to connect for years: it renews the certificates of the mount and its machine,
 * and stores the current members in the directory of `init` or `join`, from which the next mount takes its addresses.
 */
#ifndef QFS_DAEMON_UPKEEP_H
#define QFS_DAEMON_UPKEEP_H

#include "admin/client/host/machine.h"

struct mount_upkeep {
    struct io_loop *loop;
    struct kv_client *client;
    const struct trace *trace;
    struct cluster cluster; /* with the members that the leader reported last */
    struct machine_path identities;
    struct renewal *renewal;
    struct mount_ledger *ledger; /* gets the members for a successor; may be set after the start */
};

void mount_upkeep_start(struct mount_upkeep *u, struct io_loop *loop, struct kv_client *client,
                        const struct cluster *cluster, const struct trace *trace);
/* Reads the identity file again. */
void mount_upkeep_reload(struct mount_upkeep *u);
void mount_upkeep_stop(struct mount_upkeep *u);

#endif
