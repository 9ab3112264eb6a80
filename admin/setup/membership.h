/* membership.h - adds a machine's node to its cluster, and removes it. Each function can be repeated, prints its error
 * and returns an exit code. */
#ifndef QFS_SETUP_MEMBERSHIP_H
#define QFS_SETUP_MEMBERSHIP_H

#include "admin/client/machine.h"

/* Adds the node as a learner, and shows its progress until it has caught up. It first prints the forecast for the whole
 * change, in which it may replace a member. */
int membership_enter(const struct machine *m, uint64_t replaces);
/* Promotes the node, unless that would make a cluster of two voters. */
int membership_promote(const struct machine *m);
/* Writes the address that the cluster has for the node, or else the machine's own record of it. */
int membership_address(const struct machine *m, char out[ADDR_MAX]);
/* Returns true if the voters other than `id` that are available form a majority without it. */
bool membership_survives_exit(const struct cluster_facts *f, uint64_t id);
/* Refuses if the cluster has no leader, has no other member, or would lose its majority or its last storage member.
 * With `forced`, it does not advise --force. */
int membership_check_exit(const struct machine *m, bool forced);
/* Does the same, and prints the forecast. */
int membership_preview_exit(const struct machine *m, bool forced);
/* Moves the node's data away. With `forced`, it gives up on data that cannot move, and sets `abandons`. */
int membership_drain(const struct machine *m, bool forced, bool *abandons);
/* For a command that fails with `code` after the drain: says so if the node is still draining. It returns `code`. */
int membership_remains(const struct machine *m, int code);
/* Removes the node after membership_drain(). */
int membership_exit(const struct machine *m, bool forced, bool abandons);
/* For a node that leaves without being removed: lists the files whose only copy it has. */
void membership_list_last_copies(const struct machine *m);
/* Warns if the node runs and `member ok-to-stop` would object to its restart. */
void membership_warn_of_restart(const struct machine *m);

#endif
