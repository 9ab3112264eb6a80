/* fill.h - gives a new service its volume, with the files that the service has had on this machine. */
#ifndef QFS_ADMIN_SERVICE_FILL_H
#define QFS_ADMIN_SERVICE_FILL_H

#include "admin/service/orders.h"
#include "admin/service/units.h"
#include "util/text.h"

struct fill {
    const char *name, *cluster, *volume;
    const struct unit_list *points, *resolved, *stored; /* as in struct service_plan */
    /* fill_prepare() sets the rest. */
    bool is_first, is_marked;
    struct text_shown rival; /* the host that has begun to set the service up, unless that is this one */
};

/* Returns whether no machine has run the service or waited for it yet. */
bool fill_is_first(const struct kv_service *service);
/* Returns whether a directory of the cluster exists and is not empty. */
bool fill_has_files(struct orders *o, const char *path);

/* Both print their errors and return exit codes. */

/* Refuses a local directory whose owner differs from that of the volume, and hard links between it and other
 * local data. Otherwise it creates the volume if that is missing, and tells the cluster of a new service, so that
 * health reports a command that never finishes. `o` has fetched the volume's service. */
int fill_prepare(struct orders *o, struct fill *fill);
/* Covers the mount points, and copies their files into a volume that has neither a service nor files. If some are
 * `stored`, it copies those of the others. The local files stay as they are. */
int fill_volume(const struct fill *fill);

#endif
