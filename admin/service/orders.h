/* orders.h - `quorumfs service list`, `start`, `stop`, `move` and `drain`.
 *
 * Functions print their errors and return exit codes. */
#ifndef QFS_ADMIN_SERVICE_ORDERS_H
#define QFS_ADMIN_SERVICE_ORDERS_H

#include "admin/client/volumes.h"
#include "kv/proto/service.h"

#define SERVICE_CALL_MS 30000U

struct orders {
    struct cluster cluster;
    struct volumes volumes;
    uint64_t wait_ms; /* for the units to start or stop */
    struct buf reply;
    struct kv_service service; /* It borrows from `reply`. */
    bool lacks_details;        /* The cluster has refused SERVICE_SHOW. */
};

/* `spec` is as for cluster_parse(). Only a success must be closed. */
int orders_open(struct orders *o, const char *spec, uint64_t timeout_ms, uint64_t wait_ms);
void orders_close(struct orders *o);
/* Loads the service of the volume that contains a path. It prints nothing, and returns 0 or a negative error. */
int orders_fetch(struct orders *o, const char *path);
/* The same for a name, which may be the path of the volume. It fails with -ESRCH unless there is a service. */
int orders_find(struct orders *o, const char *name);
/* Explains the error of a call. */
int orders_fail(struct orders *o, int err, const char *name);
/* Says that the machine runs a release that ignores the details. */
int orders_refuse_outdated(const struct kv_service_machine *m);
/* Refuses to give the loaded service a second name, or a new one the name of another. */
int orders_check_name(struct orders *o, const char *name);
/* Tells the loaded service that this machine is being added or removed. It returns like orders_fetch(). */
int orders_report(struct orders *o, const char *name, enum kv_machine_state state);
/* Replaces the description of the loaded service. It returns like orders_fetch(). */
int orders_describe(struct orders *o, struct kv_service_description description);
/* Waits until the loaded service runs, and says where. */
int orders_await_start(struct orders *o);

/* A name may also be the path of the volume. `host` may be NULL. */
int orders_list(struct orders *o, bool json);
int orders_start(struct orders *o, const char *name);
int orders_stop(struct orders *o, const char *name);
int orders_move(struct orders *o, const char *name, const char *host);
int orders_drain(struct orders *o, const char *host, bool undoes);
/* Takes the machine of a removed member from the services in which it is absent. A failure only leaves it there. */
void orders_forget(const struct cluster_facts *f, const struct cluster *cluster, const char *host);

/* Returns the cluster and the volume that a local contender holds, as two lines, or NULL. The caller frees it. */
char *orders_held_here(const char *name);

#endif
