/* own_mounts.h - the exclusive mounts that the volume plugin makes for the containers of this host.
 *
 * The plugin can restart at any time, so all state is in the directory STATE/.exclusive/NAME:
 *
 *     mount/     the mount point. It exists only with the mount, so a container cannot get the local disk instead.
 *     users/ID   one file for each Mount call that has had no Unmount
 *     volume     the id of the mounted volume
 *     unseen     has one byte for each sweep since the last Mount call, until a container is seen
 *     idle       exists once a container has been seen on the mount; it has one byte for each later sweep that saw none
 *
 * The engine's calls do not suffice to count the containers. Docker can lose an Unmount, and `docker cp` sends one with
 * the id of a running container. The kernel's mount tables therefore decide as well. Calls may run concurrently. */
#ifndef QFS_DAEMON_VOLUME_OWN_MOUNTS_H
#define QFS_DAEMON_VOLUME_OWN_MOUNTS_H

#include <jansson.h>
#include <stdbool.h>
#include <sys/types.h>

#define OWN_MOUNTS_SWEEP_S 3

/* Returns whether this host has used the volume as an exclusive one. */
bool own_mounts_know(const char *state, const char *name);
/* Returns the path of the mount as a JSON string, whether or not it exists. */
json_t *own_mounts_path(const char *state, const char *name);
/* Answers a Mount call. `how` is the member Exclusive of the driver's reply. It mounts unless a live mount exists,
 * which can take as long as a takeover. It fails unless the process `caller` then sees the mount; 0 is not checked. */
json_t *own_mounts_attach(const char *state, const char *name, const char *user, pid_t caller, const json_t *how);
/* Answers an Unmount call, or with a NULL `user` the removal of the volume. The mount goes if no container is left. */
void own_mounts_detach(const char *state, const char *name, const char *user);
/* Removes the mounts whose containers have gone. Call it every OWN_MOUNTS_SWEEP_S. */
void own_mounts_sweep(const char *state);

#endif
