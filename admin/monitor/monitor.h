/* monitor.h - the endpoints of --http: /metrics, /health and the status page. See docs/MONITORING.md. */
#ifndef QFS_MONITOR_MONITOR_H
#define QFS_MONITOR_MONITOR_H

#include "admin/client/cluster.h"

struct monitor;

/* Checks the value of --http. Returns 0, or prints the error and returns EXIT_USAGE. */
int monitor_check_address(const char *command, const char *addr);

struct monitor_config {
    const char *addr;
    struct kv_server *node; /* NULL in the process of monitor_spawn() */
    const char *listen;     /* the node's own address */
    const char *dir;        /* of the machine that `init` or `join` has set up, or "" */
    uint64_t id;
};

/* Serves on the loop of a node. /metrics and /health describe only that node, except for the metric of the cluster's
 * problems. If it cannot listen on a numeric address, it keeps trying. The strings must outlive it. */
struct monitor *monitor_start(struct io_loop *loop, const struct monitor_config *config);
/* Returns "ADDRESS: CAUSE" while it cannot listen, and otherwise NULL. Accepts NULL. */
const char *monitor_fault(const struct monitor *m);
/* Must be called before the node and the loop are freed. Accepts NULL. */
void monitor_stop(struct monitor *m);

/* Starts a background process that serves the endpoints for a whole cluster and so outlives any of its nodes. The
 * process locks `pidfile` and exits on SIGTERM. The caller must not have created an event loop yet. Returns 0 once the
 * process listens, or prints the error and returns an exit code. */
int monitor_spawn(const char *addr, const struct cluster *cluster, const char *pidfile, const char *logfile);

#endif
