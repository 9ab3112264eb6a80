/* enroll.h - sends the requests of kv/enroll.h, and converts tokens to and from text. */
#ifndef QFS_CLUSTER_ENROLL_H
#define QFS_CLUSTER_ENROLL_H

#include "cluster/cluster.h"
#include "kv/enroll.h"

#define ENROLL_TIMEOUT_MS 30000
#define TOKEN_LIFE_MS     3600000

/* The caller frees `bytes`. */
struct enroll_result {
    struct kv_enroll_reply reply; /* borrows from `bytes` */
    struct buf bytes;
    char explanation[KV_EXPLANATION_MAX]; /* without a final reply, the error of each address */
};

/* Asks the nodes in turn until one gives a final reply, and returns its status. It waits only for an election. Without
 * a final reply it returns QE_NOT_LEADER, the error of a node that refused the connection, or -ETIMEDOUT. */
int enroll_ask(struct io_loop *loop, const struct cluster *cluster, struct kv_enroll_request *request,
               uint64_t timeout_ms, struct enroll_result *out);
/* Prints an error of enroll_ask() that needs no special wording, and returns the exit code. */
int enroll_failed(const char *action, int err, const struct enroll_result *result);

/* Asks the cluster for a token, and prints it on stdout after `prefix`. Returns an exit code. */
int token_print_new(const struct cluster *cluster, enum role role, const char *volume, uint64_t life_ms,
                    const char *prefix);

/* ---- token_text.c ---- */

/* The caller frees the text. */
char *token_format(const struct token *token, const struct raft_member *members, uint32_t n);
/* Returns NULL, or what is wrong with the text. */
const char *token_parse(const char *text, struct token *token, struct cluster *cluster);

#endif
