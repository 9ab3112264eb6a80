/* protocol.h - answers a container engine, also while the cluster cannot be asked. Calls may run concurrently.
 *
 * Docker takes every failure of Get, even a timeout, for "no such volume" and may then create a local one. It also does
 * not retry a container that has failed to start. The replies during an outage follow from that:
 *
 *   Get     reports that the volume exists, and leaves the check to Mount. Only a name that Docker has generated for an
 *           anonymous volume, and that this host has not seen in the cluster, is certain to be new.
 *   Mount   fails after the timeout. If the engine has started during the outage and this host has seen the volume, it
 *           returns a link instead, in which the engine waits until the cluster answers. Only then is it known whether
 *           the volume has become exclusive (own_mounts.h), so that the link must not lead into the shared mount. */
#ifndef QFS_DAEMON_VOLUME_PROTOCOL_H
#define QFS_DAEMON_VOLUME_PROTOCOL_H

#include <stdatomic.h>

#include "daemon/volume/driver.h"
#include "mount/slow_links.h"

struct protocol {
    struct driver driver;
    const char *state; /* a directory with an empty file for each volume that this host has seen */
    /* The remaining fields start zeroed. */
    atomic_bool reached_by_plugin, reached_by_engine; /* whether the cluster has replied since that has started */
    struct slow_links links;
};

/* Returns the reply, which has the member "Err" after a failure, or NULL if `call` is not part of the protocol.
 * `request` is NULL if the body was not JSON. `caller` is the process that has sent it, or 0 if that is unknown. */
json_t *protocol_call(struct protocol *p, pid_t caller, const char *call, const json_t *request);
/* Call it before the first call and at the end. It unmounts the links, also those of a plugin that has crashed. */
void protocol_remove_links(struct protocol *p);

#endif
