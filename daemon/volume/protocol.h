/* protocol.h - answers a container engine, also while the cluster cannot be asked. Calls may run concurrently.
 *
 * The engines send these calls:
 *
 *             Docker                                      Podman
 *   Activate  once, when dockerd first needs the plugin   from every process that loads one of the plugin's
 *                                                         volumes, and so also before a restart
 *   Get       for each look-up of a name. It shows this   before Create, and for `volume inspect`. It ignores
 *             Mountpoint in `volume inspect`.             this Mountpoint, and shows that of Mount or none.
 *   Create    if Get has failed. Its reply has no path.   if Get has failed
 *   Path      if it needs a Mountpoint and knows none     never
 *   List      for `volume ls`                             for `volume reload`
 *   Mount     for each start or restart of a container,   for the first user only, which is a container or
 *             for `docker cp`, and to copy an image's     `volume mount`, and always with the same ID. Later
 *             files. The ID is random for each mount.     users and restarts get that path without a call.
 *   Unmount   for each Mount, but it can be lost. While   after the last user. None follows a Mount that has
 *             a container runs, `docker cp` uses its ID.  timed out, or a reboot.
 *   Remove    for `volume rm`                             for `volume rm`
 *
 * Get, Path and List report a volume's directory in the host's mount. That path takes files unless the volume is held,
 * and the mount point is sealed or blocked (util/bare_point.h) in case the mount goes away. If neither is possible, no
 * reply has that path. Mount reports an own mount for an exclusive volume.
 *
 * The Source in `docker inspect` is the path that Docker had cached when it created the container. Create and Unmount
 * leave that cache empty, and Docker does not call Path then, so no plugin can prevent an empty Source.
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
#include "daemon/volume/own_mounts.h"
#include "mount/slow_links.h"

struct protocol {
    struct driver driver;
    const char *state; /* a directory with an empty file for each volume that this host has seen */
    /* The remaining fields start zeroed. */
    atomic_bool reached_by_plugin, reached_by_engine; /* whether the cluster has replied since that has started */
    atomic_bool has_guarded;                          /* the host's mount point */
    struct slow_links links;
};

/* Returns the reply, which has the member "Err" after a failure, or NULL if `call` is not part of the protocol.
 * `request` is NULL if the body was not JSON. */
json_t *protocol_call(struct protocol *p, struct own_mounts_caller caller, const char *call, const json_t *request);
/* Call these before the first call, every OWN_MOUNTS_SWEEP_S, and at the end. */
void protocol_start(struct protocol *p);
void protocol_sweep(struct protocol *p);
void protocol_stop(struct protocol *p);

#endif
