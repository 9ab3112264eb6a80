/* gateway_process.h - the process of `quorumfs kv serve`. It connects kv/gateway/ to HTTP and to the cluster. */
#ifndef QFS_DAEMON_GATEWAY_PROCESS_H
#define QFS_DAEMON_GATEWAY_PROCESS_H

#include "admin/client/cluster.h"

struct gateway_args {
    struct cluster cluster;
    const char *path; /* of the volume, such as "/services" */
    const char *node, *token;
    uint64_t machine; /* see kv_gateway_config */
    bool read_only, is_public;
    const char *announcement; /* goes to stdout once the gateway serves */
};

/* Takes over the listener, serves until SIGTERM or SIGINT, and returns the exit code. SIGHUP reloads the identity.
 * microhttpd_load() must have succeeded. */
int gateway_process_run(const struct gateway_args *args, int listener);

#endif
