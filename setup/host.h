/* host.h - the two ways to run a machine's node and mount: as systemd units, or as background processes of a
 * directory. Every step can be repeated, prints its error and returns an exit code. */
#ifndef QFS_SETUP_HOST_H
#define QFS_SETUP_HOST_H

#include "cluster/machine.h"

#define HOST_START_MS    30000 /* for a new node to reply */
#define HOST_PEERS_BYTES (RAFT_PEERS_MAX * (ADDR_MAX + 1))

struct host {
    /* Refuses a machine that holds a cluster which was set up in another way. */
    int (*check_unused)(struct machine *m);
    /* Refuses a mount point that cannot be used. */
    int (*check_mount)(const struct machine *m);
    /* Chooses an empty data directory, once the node's id is known. */
    int (*place_data)(struct machine *m);
    /* Configures the node for the machine's stage, and returns once it replies. */
    int (*start_node)(const struct machine *m, bool restart);
    int (*mount)(const struct machine *m);
    /* Returns once the mount has stored its changes. With `force` it gives up on them after a time. */
    int (*unmount)(const struct machine *m, bool force);
    /* Stops the node, and undoes what start_node() and mount() have configured. */
    int (*remove)(const struct machine *m);
};

extern const struct host system_host, directory_host;

static inline const struct host *host_of(const struct machine *m) { return m->system ? &system_host : &directory_host; }

/* Refuses a user who is not root, and a machine without systemd or the package. */
int system_check(const char *command);

/* ---- host.c ---- */

/* Keeps other commands from working on this machine. Returns the descriptor that holds the lock, or a negative error.
 */
int host_lock(const struct machine *m);
/* Makes this process use the machine's strongest identity, whatever the environment says. */
int host_select_identity(const struct machine *m);
struct machine_path host_mount_point(const struct machine *m);
/* Formats the addresses of all members except this machine's node, or returns false if there are none. */
bool host_peers(const struct machine *m, char out[HOST_PEERS_BYTES]);
/* Returns 0 if the machine's node replies at its address, or an error. */
int host_ask_node(struct io_loop *loop, const struct machine *m);
/* Prints why the node does not reply. `log` says where to read more. */
int host_node_silent(const struct machine *m, int err, const char *log);

/* Sets m->node.addr and m->listen from --address, which may be NULL. The host of a joining node may stay empty, for the
 * leader to fill in. */
int host_choose_address(const char *command, const char *given, struct machine *m);
/* Refuses an address on which the node could not listen. */
int host_check_port(const struct machine *m);

#endif
