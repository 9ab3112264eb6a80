/* jobs.h - the steps of a contender that can block. contend.c runs each in a child process, so that it can always
 * freeze the service in time.
 *
 * These files in the unit's runtime directory tell a later process what is left to undo:
 *
 *   mount.pid   The mount's process keeps it locked.
 *   mounted     The mount at the mount point is this service's.
 *   units       These units may run, and the addresses may be assigned.
 *   held        The target may start. It has the cluster and the volume. */
#ifndef QFS_DAEMON_SERVICE_JOBS_H
#define QFS_DAEMON_SERVICE_JOBS_H

#include <limits.h>
#include <stdatomic.h>

#include "admin/service/addresses.h"
#include "admin/service/points.h"
#include "admin/service/units.h"
#include "kv/contender.h"

struct service_setup {
    const char *name, *cluster, *volume, *options, *runtime;
    char point[PATH_MAX];
    struct moving_addresses addresses;
    char *groups; /* units_find_groups() */
};

/* The parent shares this memory with its jobs. */
struct job_news {
    atomic_bool is_mounted, is_deactivating;
    atomic_bool wants_addresses, has_addresses; /* The parent sets the second. */
    _Atomic enum contender_units units;
    _Atomic uint64_t restarts;
    char cause[KV_SERVICE_TEXT_MAX + 1]; /* It is valid once job_run() has returned. */
};

/* Each returns an exit code, which is EXIT_USAGE if repeating it cannot help. */
typedef int job_fn(const struct service_setup *s, struct job_news *news);
/* Mounts the volume unless `is_mounted` is set, and returns when the mount has ended. */
job_fn job_mount;
/* Returns when the mount's process has stored its changes and ended. */
job_fn job_unmount;
/* Starts the units unless `units` says that they run, and returns when they have failed. */
job_fn job_run;
job_fn job_stop;
job_fn job_kill;
/* Binds the units to the target and covers the mount point, so that nothing runs or is written without the volume. */
job_fn job_guard;

struct runtime_file {
    char path[PATH_MAX];
};
struct runtime_file runtime_file(const struct service_setup *s, const char *name);
bool runtime_has(const struct service_setup *s, const char *name);
/* Adds the units that may run. It does not block. */
void job_load_units(const struct service_setup *s, struct unit_list *units);

#endif
