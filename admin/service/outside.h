/* outside.h - finds data of a service that would not move with it, because it is outside the mount points. */
#ifndef QFS_ADMIN_SERVICE_OUTSIDE_H
#define QFS_ADMIN_SERVICE_OUTSIDE_H

#include "admin/service/plan.h"

/* Both return a directory in /var/lib that the plan neither moves nor calls local, or NULL. The caller frees it. */

/* It is in the settings of a unit. */
char *outside_named(const struct service_plan *p);
/* A process of the service has a file in it open for writing. */
char *outside_opened(const struct service_plan *p);

bool outside_is_settled(const struct service_plan *p, const char *path);
/* Prints the options that would settle it, and returns an exit code. */
int outside_refuse(const struct service_plan *p, const char *directory);
/* Returns the path, or where systemd really keeps that directory of a unit with DynamicUser=. The caller frees it. */
char *outside_real_path(const struct service_units *u, const char *path);

#endif
