/* groups.h - the control groups of a service's units. This bypasses systemd, because it must work while that hangs. */
#ifndef QFS_ADMIN_SERVICE_GROUPS_H
#define QFS_ADMIN_SERVICE_GROUPS_H

#include <sys/types.h>

#include "admin/service/units.h"

/* The group of a manager and its process. `path` is NULL if the kernel cannot freeze groups there. */
struct unit_groups {
    char *path;
    pid_t manager;
};
/* Returns those of the manager that has started this process. The caller frees the path. */
struct unit_groups groups_find(void);

/* A waiting call on a mount continues after a thaw.
 *
 * From version 256, systemd hangs while it starts a command in a frozen group, as for a stop or a reload. Each
 * GROUPS_FREEZE kills such a command, so it must be repeated while the units are frozen. */
enum groups_action { GROUPS_FREEZE, GROUPS_THAW, GROUPS_KILL };
void groups_apply(const struct unit_groups *groups, const struct unit_list *units, enum groups_action action);

/* Returns whether a process belongs to one of the units. */
bool groups_contain(const struct unit_list *units, pid_t process);

#endif
