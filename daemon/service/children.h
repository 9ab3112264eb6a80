/* children.h - the steps of a contender that can block. contend.c runs each in a child process, so that it can always
 * freeze the service in time.
 *
 * These files in the unit's runtime directory tell a later process what is left to undo:
 *
 *   mount.pid   The mount's process keeps it locked.
 *   mounted     The mount at the mount point is this service's.
 *   units       These units may run, and the addresses may be assigned.
 *   held        The units may start. It has the cluster and the volume.
 *   frozen      They may not start for now.
 *
 * The file "description" has the result of the last survey, and "outside" that of child_record_writes(). */
#ifndef QFS_DAEMON_SERVICE_CHILDREN_H
#define QFS_DAEMON_SERVICE_CHILDREN_H

#include <limits.h>
#include <stdatomic.h>

#include "admin/service/addresses.h"
#include "admin/service/groups.h"
#include "admin/service/points.h"
#include "admin/service/settings.h"
#include "kv/contender.h"

struct service_setup {
    const char *name, *runtime;
    char *manager_runtime;
    struct service_settings settings;
    struct unit_list points; /* resolved */
    char *root;              /* where the volume is mounted */
    struct moving_addresses addresses;
    struct unit_groups groups;
    struct buf description; /* as the contender has last seen it */
};

/* The parent shares this memory with its children. */
struct child_news {
    atomic_bool is_mounted, is_deactivating;
    atomic_bool wants_addresses, has_addresses; /* The parent sets the second. */
    _Atomic enum contender_units units;
    _Atomic uint64_t frozen_at;          /* The parent sets it, in microseconds of CLOCK_MONOTONIC. */
    atomic_bool has_surveyed;            /* The parent clears it. */
    atomic_bool has_reviewed;            /* A unit may have restarted. child_record_writes() clears it. */
    char cause[KV_SERVICE_TEXT_MAX + 1]; /* It is valid once child_run() has returned. */
    char warning[KV_SERVICE_TEXT_MAX + 1];
};

/* Each returns an exit code, which is EXIT_USAGE if repeating it cannot help. */
typedef int child_fn(const struct service_setup *s, struct child_news *news);
/* Mounts the volume unless `is_mounted` is set, and returns when the mount has ended. */
child_fn child_mount;
/* Returns when the mount's process has stored its changes and ended. */
child_fn child_unmount;
/* Starts the units unless `units` says that they run, and returns when they have failed. */
child_fn child_run;
child_fn child_stop;
child_fn child_kill;
/* Binds the units to the target and covers the mount points, so that nothing runs or is written without the volume. */
child_fn child_guard;
/* Keeps the description current and new units bound and stopped, while child_run() does not. It never returns. */
child_fn child_survey;
/* Records the files that the units write outside the mount points, and returns a moment after they have ended. */
child_fn child_record_writes;
/* Runs the command of --check. */
child_fn child_check;

struct runtime_file {
    char path[PATH_MAX];
};
struct runtime_file runtime_file(const struct service_setup *s, const char *name);
bool runtime_has(const struct service_setup *s, const char *name);
/* Adds the units that may run. It does not block. */
void child_load_units(const struct service_setup *s, struct unit_list *units);
/* Applies the action to those units. */
void child_apply(const struct service_setup *s, enum groups_action action);

/* ---- for watch.c ---- */

int child_save_units(const struct service_setup *s, const struct unit_list *units);
/* Returns EXIT_FAILED. */
__attribute__((format(printf, 2, 3))) int child_give_cause(struct child_news *news, const char *format, ...);
/* Shows the volume's directories at the mount points, or gives the cause why no unit may use them. */
int child_prepare_points(const struct service_setup *s, struct child_news *news);

#endif
