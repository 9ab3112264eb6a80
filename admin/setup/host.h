/* host.h - the two ways to run a machine's node and mount: as systemd units, or as background processes of a
 * directory. Every step can be repeated, prints its error and returns an exit code. */
#ifndef QFS_SETUP_HOST_H
#define QFS_SETUP_HOST_H

#include "admin/client/host/machine.h"

#define HOST_MEMBERS_BYTES (RAFT_PEERS_MAX * (ADDR_MAX + 24))

struct host {
    /* Updates `m` with the settings that are in force, which the administrator may have edited. */
    int (*load)(struct machine *m);
    /* Refuses a machine that holds a cluster which was set up in another way. */
    int (*check_unused)(const struct machine *m);
    /* Writes the data directory and the HTTP address that apply without --data and --http. Each may be "". */
    int (*defaults)(char data[PATH_MAX], char http[ADDR_MAX]);
    /* These refuse a directory for data, or a mount point, that cannot be used. */
    int (*check_data)(const char *path);
    int (*check_mount)(const struct machine *m);
    /* Makes m->data the node's data directory, once the node's id is known. */
    int (*place_data)(struct machine *m);
    /* Lets the node write to a store and its files. */
    int (*give)(const struct machine *m, const char *path);
    /* Records m->stores for the node's next start. */
    int (*save_stores)(const struct machine *m);
    /* Configures the node for the machine's stage, and returns once it replies. With `restart`, the settings have
     * changed. */
    int (*start_node)(const struct machine *m, bool restart);
    int (*stop_node)(const struct machine *m);
    int (*mount)(const struct machine *m);
    /* Adds -o quickstat to the mount of an earlier set-up, unless the owner has chosen noquickstat. */
    int (*add_quickstat)(const struct machine *m);
    /* Returns once the mount has stored its changes. With `force` it gives up on them after a time. */
    int (*unmount)(const struct machine *m, bool force);
    /* Undoes what mount() has configured. */
    int (*remove_mount)(const struct machine *m);
    /* Stops the node, and undoes what start_node() and mount() have configured. */
    int (*remove)(const struct machine *m);
};

extern const struct host system_host, directory_host;

static inline const struct host *host_of(const struct machine *m) { return m->system ? &system_host : &directory_host; }

/* Refuses a user who is not root, and a machine without systemd or the service. */
int system_check(const char *command);

/* ---- host.c ---- */

/* Loads and locks the machine in `dir`, or the one that systemd runs if that is NULL. If the result is 0, the caller
 * closes `lock`. A machine that was never set up has the stage STAGE_NONE, and is not locked. */
int host_open(const char *command, const char *dir, struct machine *m, int *lock);
/* Keeps other commands from working on this machine. Returns the descriptor that holds the lock, or a negative error.
 */
int host_lock(const struct machine *m);
/* Makes this process use the machine's strongest identity, whatever the environment says. */
int host_select_identity(const struct machine *m);
/* Returns true if a member refuses the machine's identity of this role as revoked. That identity stays selected. */
bool host_is_refused(const struct machine *m, enum role role);
struct machine_path host_mount_point(const struct machine *m);
/* Sets -o quickstat on the running mount, if there is one. If that fails, it prints a warning and returns false. */
bool host_apply_quickstat(const struct machine *m);
/* Formats the members for the node's command line. Returns true if they are for --join, and false for --cluster. */
bool host_members(const struct machine *m, char out[HOST_MEMBERS_BYTES]);

/* Asks the node at `addr`. Returns 0 and the number that identifies its process, or an error if it does not reply or
 * has another id. */
int host_ask_node(struct io_loop *loop, const char *addr, uint64_t id, uint64_t *process);
/* Writes the address at which this machine reaches its own node, whatever address the other machines use. */
void host_local_address(const struct machine *m, char out[ADDR_MAX]);

struct node_wait {
    int (*poll)(struct io_loop *loop, void *arg); /* fails once the node has exited */
    void *arg;
    uint64_t timeout_ms; /* 0 selects a default that fits the machine's stage */
    const char *log;     /* where the user can read the node's messages */
};
/* Waits until the machine's node replies at its address. */
int host_await_node(const struct machine *m, const struct node_wait *wait);
/* Fails if the running node cannot serve its status page. */
int host_check_page(const struct machine *m);
/* Restarts the node with the settings of `changed`, and copies them to `m`. If the node does not start with them, the
 * settings of `m` are restored. */
int host_reconfigure(struct machine *m, const struct machine *changed);

#endif
