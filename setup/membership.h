/* membership.h - adds a machine's node to its cluster, and removes it. Each function can be repeated, prints its error
 * and returns an exit code. */
#ifndef QFS_SETUP_MEMBERSHIP_H
#define QFS_SETUP_MEMBERSHIP_H

#include "cluster/machine.h"

/* Adds the node as a learner, and shows its progress until it has caught up. */
int membership_enter(const struct machine *m);
/* Promotes the node, unless that would make a cluster of two voters. */
int membership_promote(const struct machine *m);
/* Refuses if the cluster has no leader, or has no other member. With `forced`, it does not advise --force. */
int membership_check_exit(const struct machine *m, bool forced);
int membership_exit(const struct machine *m);

#endif
