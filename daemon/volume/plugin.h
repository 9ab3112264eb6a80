/* plugin.h - serves protocol.h over HTTP on a unix socket, with a thread for each connection. */
#ifndef QFS_DAEMON_VOLUME_PLUGIN_H
#define QFS_DAEMON_VOLUME_PLUGIN_H

#include "daemon/volume/protocol.h"

struct plugin_config {
    struct protocol protocol;
    const char *socket;
};

/* Exits on SIGTERM or SIGINT. Returns an exit code if it cannot start. libmicrohttpd must be loaded. */
int plugin_serve(struct plugin_config *a);

#endif
