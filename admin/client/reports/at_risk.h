/* at_risk.h - lists the files and snapshots that lose data together with certain members. */
#ifndef QFS_CLUSTER_AT_RISK_H
#define QFS_CLUSTER_AT_RISK_H

#include "admin/client/cluster.h"

/* A zeroed list is empty. */
struct at_risk {
    struct buf records; /* see kv_at_risk_next() */
};

/* Asks the leader what would lose data if these members were removed now. It returns an exit code and has printed any
 * error. The timeout applies to each request. The caller frees `out` in any case. */
int at_risk_find(const struct cluster *cluster, const uint64_t *removed, unsigned count, uint64_t timeout_ms,
                 struct at_risk *out);
/* Adds what refers to the ranges, which it sorts in place. Returns 0 or an error. */
int at_risk_find_users(const struct cluster *cluster, struct node_range *ranges, size_t count, uint64_t timeout_ms,
                       struct at_risk *out);
/* Visits each name of a file once, with all of the file's affected bytes, and each snapshot once. */
void at_risk_each(const struct at_risk *list, void (*visit)(void *ctx, const struct kv_at_risk *record), void *ctx);
/* Prints an indented line for each file and snapshot. */
void at_risk_print(FILE *to, const struct at_risk *list);
void at_risk_free(struct at_risk *list);
/* Lists on stderr the files whose only copy is on the member, if there are any. */
void at_risk_list_last_copies(const struct cluster_facts *f, uint64_t id);

#endif
