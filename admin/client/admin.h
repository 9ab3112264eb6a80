/* admin.h - the administrative client, which finds the leader and sends it requests. Each function can be repeated
 * after an interruption. It prints its result or its error, and returns an exit code. */
#ifndef QFS_CLUSTER_ADMIN_H
#define QFS_CLUSTER_ADMIN_H

#include "admin/client/cluster.h"

#define ADMIN_TIMEOUT_MS 60000

struct admin {
    struct io_loop *loop;
    struct cluster cluster;
    uint64_t deadline;      /* by the loop's clock, for all calls together */
    bool json;              /* results are printed as JSON */
    struct cluster_facts f; /* what admin_find_leader() saw last */
    uint64_t refreshed_ms;  /* and when, by the loop's clock */
};

void admin_open(struct admin *j, const struct cluster *cluster, uint64_t timeout_ms);
void admin_close(struct admin *j);

/* Asks all members for their status. */
void admin_refresh(struct admin *j);
/* Does the same, and waits for an election that can succeed, or until the deadline if the cluster is `patient`. */
int admin_find_leader(struct admin *j);
/* Refuses a cluster below LEVEL_FLOOR, as admin_find_leader() does. */
int admin_check_level(const struct admin *j);
/* Decides whether to keep waiting for a leader. It is pure. The caller sets *leaderless_ms when the wait begins. */
bool admin_expects_leader(const struct cluster_facts *f, uint64_t now_ms, uint64_t *leaderless_ms);
int admin_explain_no_leader(const struct admin *j);
/* Returns the leader's commit index as last seen, or 0 if there was no leader. */
uint64_t admin_commit_index(const struct admin *j);

/* Lists the members that reply, with the leader first. It needs a successful admin_find_leader(). */
void admin_leader_first(const struct admin *j, struct cluster *out);

/* Prints a result that concerns a member. */
void admin_say(const struct admin *j, uint64_t id, struct slice what);

/* These two need a successful admin_find_leader(). The other changes of members are in admin/change/. */
int admin_move(struct admin *j, uint64_t id, const char *addr);
/* An id of 0 selects the most up-to-date voter. */
int admin_transfer(struct admin *j, uint64_t id);

#endif
