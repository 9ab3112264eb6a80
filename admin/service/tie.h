/* tie.h - `quorumfs service add` and `remove`, which set this machine up for a service and undo that.
 *
 * `add` writes these files below /etc/systemd/system, and enables quorumfs-volume@NAME.service:
 *
 *   quorumfs-volume@NAME.service.d/add.conf         the variables of the contender
 *   quorumfs-volume@NAME.target.wants/UNIT          a link for each unit that the contender starts
 *   UNIT.d/quorumfs-volume@NAME.target.conf         binds each unit of the service to the target */
#ifndef QFS_ADMIN_SERVICE_TIE_H
#define QFS_ADMIN_SERVICE_TIE_H

#include "admin/service/plan.h"

/* These print their errors and return exit codes. They can be repeated. */
int tie_add(const struct service_request *request);
int tie_remove(const char *name);
/* Removes each service of this cluster, as far as that is possible. */
void tie_remove_all(const char *cluster);
/* It leaves a missing mount point to the contender, because the filesystem above it may be mounted later. */
int tie_cover(const char *name);

#endif
