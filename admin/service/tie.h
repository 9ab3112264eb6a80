/* tie.h - `quorumfs service add` and `remove`, which set this machine up for a service and undo that.
 *
 * `add` writes these files below /etc/systemd/system, and enables quorumfs-volume@NAME.service:
 *
 *   quorumfs-volume@NAME.service.d/add.conf         the variables of the contender
 *   quorumfs-volume@NAME.target.wants/UNIT          a link for each unit that was named
 *   UNIT.d/quorumfs-volume@NAME.target.conf         binds each of those units and their parts to the target */
#ifndef QFS_ADMIN_SERVICE_TIE_H
#define QFS_ADMIN_SERVICE_TIE_H

#include "admin/service/orders.h"
#include "admin/service/addresses.h"

/* The strings but the name may be NULL. */
struct tie_request {
    const char *name, *cluster, *volume, *point, *options;
    struct moving_addresses addresses;
    char **units;
    size_t unit_count;
    uint64_t timeout_ms, wait_ms;
};

/* These print their errors and return exit codes. They can be repeated. */
int tie_add(const struct tie_request *request);
int tie_remove(const char *name);
/* It leaves a missing mount point to the contender, because the filesystem above it may be mounted later. */
int tie_cover(const char *name);

#endif
