/* standby_service.h - runs `quorumfs standby run` as a child of the node, while the machine is paired with another
 * cluster. The service therefore starts, stops and is upgraded with the node, however that is run. */
#ifndef QFS_DAEMON_STANDBY_SERVICE_H
#define QFS_DAEMON_STANDBY_SERVICE_H

#include "io/io.h"

struct standby_service;

/* `ca` is the node's --ca. Returns NULL if that is NULL. */
struct standby_service *standby_service_start(struct io_loop *loop, const char *ca, uint64_t node,
                                              const struct trace *trace);
/* Accepts NULL. */
void standby_service_stop(struct standby_service *service);

#endif
