/* at_risk.h - lists the files and snapshots that have lost data, or would without a certain member. */
#ifndef QFS_CLUSTER_AT_RISK_H
#define QFS_CLUSTER_AT_RISK_H

#include "admin/client/cluster.h"

/* A zeroed list is empty. */
struct at_risk {
    struct buf records; /* see kv_at_risk_next() */
};

/* Carries the requests of a search, and waits for each reply. `admin` returns 0 or a negative error. */
struct at_risk_source {
    struct kv_waiter cluster;
    int (*admin)(void *arg, struct kv_admin_call *call, struct buf *text); /* It sets the deadline and the callback. */
    void *arg;
};

/* The source of a command. The timeout applies to each operation. */
struct at_risk_client {
    struct at_risk_source source;
    struct cli_client client;
    unsigned pages; /* of trials */
};

void at_risk_open(struct at_risk_client *c, const struct cluster *cluster, uint64_t timeout_ms);
void at_risk_close(struct at_risk_client *c);

/* The next three return 0 or a negative error. `ranges` is an array of struct node_range. */

/* Appends the ranges that a node has found lost. */
int at_risk_ask_lost(const struct at_risk_source *source, const struct node_facts *n, struct buf *ranges);
/* Adds what refers to the ranges, which it sorts in place. */
int at_risk_find_users(const struct at_risk_source *source, struct buf *ranges, struct at_risk *out);
/* Adds what cannot be read without the member, and counts its bytes. If no member can make a trial
 * (raft/trial.h), it adds all that is in the bands that the others do not have whole, and sets *bytes to
 * AT_RISK_UNKNOWN. */
int at_risk_find_without(const struct at_risk_source *source, const struct cluster_facts *f, uint64_t id,
                         struct at_risk *out, uint64_t *bytes);
#define AT_RISK_UNKNOWN UINT64_MAX

/* Visits each name of a file once, with all of the file's affected bytes, and each snapshot once. */
void at_risk_each(const struct at_risk *list, void (*visit)(void *ctx, const struct kv_at_risk *record), void *ctx);
/* Prints an indented line for each file and snapshot. */
void at_risk_print(FILE *to, const struct at_risk *list);
void at_risk_free(struct at_risk *list);
/* Lists on stderr the files that cannot be read without the member. Returns false if it is certain that there are none.
 */
bool at_risk_list_last_copies(const struct cluster_facts *f, uint64_t id);

#endif
