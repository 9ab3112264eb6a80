/* admin.h - the administrative client, which finds the leader and changes the members. Each function can be repeated
 * after an interruption. It prints its result or its error, and returns an exit code. */
#ifndef QFS_CLUSTER_ADMIN_H
#define QFS_CLUSTER_ADMIN_H

#include "admin/client/cluster.h"

#define ADMIN_TIMEOUT_MS 60000

struct admin {
    struct io_loop *loop;
    struct cluster cluster;
    uint64_t deadline;      /* by the loop's clock, for all calls together */
    bool strict;            /* the deadline holds even while a new member is making progress with its data */
    bool learner;           /* a member that is added stays a learner */
    bool replacing;         /* a voter is about to be added, so a removal does not warn */
    bool force;             /* a member is removed even if its data cannot move */
    bool started_drain;     /* this command has started to move a member's data away */
    uint64_t drain_since;   /* the commit index when drain_run() began, or 0 */
    bool abandons;          /* with `force`, it has given up on that data */
    bool announced;         /* the user has been told how many copies remain */
    bool dry_run;           /* a removal or a replacement is only checked, and its forecast is printed */
    bool json;              /* results are printed as JSON */
    struct cluster_facts f; /* what admin_find_leader() saw last */
};

void admin_open(struct admin *j, const struct cluster *cluster, uint64_t timeout_ms);
void admin_close(struct admin *j);

/* Asks all members for their status. */
void admin_refresh(struct admin *j);
/* Does the same, and waits for an election that can succeed. */
int admin_find_leader(struct admin *j);
/* Returns the leader's commit index as last seen, or 0 if there was no leader. */
uint64_t admin_commit_index(const struct admin *j);

/* Lists the members that reply, with the leader first. It needs a successful admin_find_leader(). */
void admin_leader_first(const struct admin *j, struct cluster *out);

/* Prints a result that concerns a member. */
void admin_say(const struct admin *j, uint64_t id, struct slice what);

/* The changes need a successful admin_find_leader(). */
int admin_add(struct admin *j, uint64_t id, const char *addr);
int admin_move(struct admin *j, uint64_t id, const char *addr);
int admin_promote(struct admin *j, uint64_t id);
/* These two first move the data of the old member away; see drain.h. */
int admin_remove(struct admin *j, uint64_t id);
int admin_replace(struct admin *j, uint64_t old, uint64_t id, const char *addr);
/* An id of 0 selects the most up-to-date voter. */
int admin_transfer(struct admin *j, uint64_t id);

#endif
