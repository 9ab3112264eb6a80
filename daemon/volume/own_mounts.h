/* own_mounts.h - the exclusive mounts that the volume plugin makes for the containers of this host.
 *
 * The plugin can restart at any time, so all state is in the directory STATE/.exclusive/NAME, which exists only while
 * the volume is in use:
 *
 *     mount/     the mount point, with a cover below the mount. Nothing is mounted there only after a reboot.
 *     users/ID   one file for each Mount call that has had no Unmount
 *     volume     the id of the mounted volume
 *     pid        The mount's process keeps it locked.
 *     unseen     has one byte for each sweep since the last Mount call, until a container is seen
 *     idle       exists once a container has been seen on the mount; it has one byte for each later sweep that saw none
 *     free       has one byte for each sweep in a row that has found the volume of an ended mount free
 *
 * A path that has been handed out must never accept files for the local disk, so mount/ and .exclusive are sealed
 * (util/bare_point.h). Where that is impossible, NAME is a permanent link to a directory in a tmpfs at STATE/.memory.
 * It leads nowhere while the volume is not in use, and after a reboot. Files that are in mount/ nevertheless move to
 * STATE/NAME+local, and the volume gets no new mount until somebody has taken them away.
 *
 * Docker's calls do not suffice to count its containers, so the kernel's mount tables decide as well. Podman uses the
 * path until it sends Unmount, and so keeps a mount until then. protocol.h has the details.
 *
 * Calls may run concurrently. */
#ifndef QFS_DAEMON_VOLUME_OWN_MOUNTS_H
#define QFS_DAEMON_VOLUME_OWN_MOUNTS_H

#include <jansson.h>
#include <stdbool.h>
#include <sys/types.h>

#define OWN_MOUNTS_SWEEP_S 3
/* Podman sends this ID with every Mount and Unmount. */
#define OWN_MOUNTS_PODMAN "2f73349cfc4630255319c6c8dfc1b46a8996ace9d14d8e07563b165915918ec2"

struct own_mounts_caller {
    pid_t pid;      /* 0 if it is unknown */
    int connection; /* on which it waits for the reply, or -1 */
};

/* Call it before the others. It seals what an earlier plugin has left, and logs the files on the local disk. */
void own_mounts_start(const char *state);
/* Returns a JSON string with a path that leads to the volume while this host has mounted it, and otherwise refuses. */
json_t *own_mounts_path(const char *state, const char *name);
/* Returns STATE/NAME+local as a JSON string if it has files, and otherwise NULL. */
json_t *own_mounts_local_files(const char *state, const char *name);
/* Answers a Mount call. `how` is the member Exclusive of the driver's reply. It mounts unless a live mount exists,
 * which can take as long as a takeover. It fails unless the caller then still waits, and sees the mount. */
json_t *own_mounts_attach(const char *state, const char *name, const char *user, struct own_mounts_caller caller,
                          const json_t *how);
/* Answers an Unmount call, or with a NULL `user` the removal of the volume. The mount goes if no container is left. */
void own_mounts_detach(const char *state, const char *name, const char *user);
/* Removes the mounts whose containers have gone. Call it every OWN_MOUNTS_SWEEP_S. */
void own_mounts_sweep(const char *state);
/* Returns an array with the names of the volumes that Podman uses although their mounts have ended. */
json_t *own_mounts_ended(const char *state);
/* Replaces such a mount at once if that is urgent, and otherwise once several sweeps in a row have called this. A NULL
 * `how` says that the volume is not available, and restarts that count. */
void own_mounts_renew(const char *state, const char *name, const json_t *how, bool is_urgent);

#endif
