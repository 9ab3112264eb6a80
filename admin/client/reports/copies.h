/* copies.h - reads from the leader's status where the file data is, and words it. */
#ifndef QFS_CLUSTER_COPIES_H
#define QFS_CLUSTER_COPIES_H

#include "admin/client/words.h"
#include "kv/space/safety.h"

/* The result borrows from `f`. */
struct safety_view copies_view(const struct cluster_facts *f);
/* Returns false, and zeroes `out`, unless the node leads a cluster. */
bool copies_of_node(const struct node_facts *n, struct kv_copies_status *out);
/* The same for the leader, if there is one. */
bool copies_of_cluster(const struct cluster_facts *f, struct kv_copies_status *out);
bool copies_is_witness(const struct cluster_facts *f, const struct node_facts *n);
/* The number of members that are not witnesses. */
unsigned copies_storage_members(const struct kv_copies_status *status);

/* The leader's bytes_by_copies, divided into the columns of parity volumes and all other data. Columns count as the
 * copies that survive as many losses. */
struct copies_kinds {
    uint64_t whole[RAFT_PEERS_MAX + 1], columns[RAFT_PEERS_MAX + 1];
    unsigned column_target; /* what the columns should be worth */
};

/* These three take the status of a leader. */
struct copies_kinds copies_kinds_of(const struct status *leader);
/* Says how much readable data lacks copies or columns. The caller frees the text. */
char *copies_shortfall(const struct status *leader);
/* Says what the unreadable data has, such as "no reachable copy". */
const char *copies_remains(const struct status *leader);

/* Such as "1.5G of file data has fewer than 3 copies". */
struct words copies_fewer_than(uint64_t bytes, unsigned copies);
/* "copies", or with parity "copies or columns". */
const char *copies_forms(const struct kv_copies_status *status);
/* "auto", "all" or a number. */
struct words copies_setting(const struct kv_copies *settings);
/* "in", "out" or "draining". */
const char *copies_member_state(const struct kv_member_copies *member);
/* Why data does not move, or NULL. */
const char *copies_obstacle(enum kv_stuck stuck);
/* Such as "1.5G at 100M/s, about 15 s left". */
struct words copies_progress(uint64_t bytes, uint64_t rate);

/* Sends an operation of kv/proto/copies.h, and returns its status. */
int copies_call(const struct cluster *cluster, struct kv_op op, uint64_t timeout_ms);
struct admin;
/* Sends one that changes a setting, which `what` names in errors. Returns an exit code. */
int copies_change(struct admin *j, struct kv_op op, const char *what, uint64_t timeout_ms);

#endif
