/* store_request.h - passes a change of its stores to the node on this machine.
 *
 * The sender writes a file in the data directory, and the node finds and deletes it. Only a user who could
 * also change the node's settings can therefore make it open a path. The outcome shows in the node's status. */
#ifndef QFS_CLUSTER_STORE_REQUEST_H
#define QFS_CLUSTER_STORE_REQUEST_H

#include "admin/client/cluster.h"

enum store_verb { STORE_REQUEST_USE = 'u', STORE_REQUEST_EMPTY = 'e', STORE_REQUEST_REMOVE = 'r' };

/* Waits until the node has taken the request. Prints its error and returns an exit code. */
int store_request_send(const char *data, enum store_verb verb, const char *path);

struct store_receiver {
    struct io_loop *loop;
    struct disk *disk; /* of the data directory */
    struct log_stores_config *config;
    char paths[LOG_STORES_MAX][LOG_STORE_PATH_MAX]; /* of the stores that were added */
    const char *data;
    struct log *log;
    struct timer timer;
};
/* Carries out the requests that appear in the data directory. The caller has set the first three fields. */
void store_receiver_start(struct store_receiver *r, const char *data, struct log *log);
void store_receiver_stop(struct store_receiver *r);

#endif
