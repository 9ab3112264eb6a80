/* up.h - what `quorumfs up` and `quorumfs down` share. Each function prints its own errors. */
#ifndef QFS_SETUP_UP_H
#define QFS_SETUP_UP_H

#include "admin/client/cluster.h"

#define UP_PATH_MAX 4200 /* the cluster's directory and a file name in it */
#define UP_WAIT_MS  60000

struct up_args {
    const char *dir, *http;
    uint64_t nodes, wait_ms;
    bool no_mount, writeback, compression;
};

/* Starts whatever is not running in the directory. Returns an exit code. */
int up_run(const struct up_args *args);

struct down_args {
    const char *dir;
    uint64_t wait_ms;
    bool force;
};
/* Stops the mount and the nodes of the directory. Returns an exit code. */
int down_run(const struct down_args *args);

#define UP_UNSENT_REMEDY                                                                                               \
    "Start any missing nodes with `quorumfs up` and try again, or discard the changes with `quorumfs down --force`"
#define HOST_UNSENT_REMEDY                                                                                             \
    "Repeat this command when the cluster has a majority and free space. With --force, `leave` and `service suspend` " \
    "discard the changes"

/* Locks the directory against another `up` or `down`. Returns the descriptor that holds the lock, or a negative error.
 */
int up_lock(const char *dir);
/* Asks the mount process that locks `pidfile` to exit, and waits for it. A process that does not exit is killed,
 * but a write-back mount only with `force`. Otherwise the message ends with the `remedy`. Returns an exit code. */
int up_stop_mount(const char *pidfile, uint64_t wait_ms, bool force, const char *remedy);
/* Does that for the mount of `dir`, and waits for the cluster's other mounts to commit their changes. */
int up_stop_mounts(const char *dir, uint64_t wait_ms, bool force, const char *remedy);

struct up_mount {
    bool writeback;
    bool nowait;         /* the cluster may be unavailable */
    uint64_t wait_ms;    /* for an earlier mount process to exit */
    const char *options; /* further mount options; may be NULL */
};
/* Mounts the cluster of `dir` unless its mount is running. Returns an exit code. */
int up_start_mount(const char *dir, const char *point, const struct up_mount *options);
/* Makes the calling user the owner of a new cluster's root directory. */
void up_own_root(const struct cluster *cluster);

/* Stops the process of `up --http`, if there is one. Returns an exit code. */
int up_stop_http(const char *dir);

#endif
