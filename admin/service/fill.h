/* fill.h - gives a new service its volume, with the files that the service has had on this machine. */
#ifndef QFS_ADMIN_SERVICE_FILL_H
#define QFS_ADMIN_SERVICE_FILL_H

#include "admin/service/orders.h"
#include "util/text.h"

struct fill {
    const char *name, *cluster, *volume, *point;
    /* fill_prepare() sets the rest. */
    bool is_first, is_marked;
    struct text_shown rival; /* the host that has begun to set the service up, unless that is this one */
};

/* Returns whether no machine has run the service or waited for it yet. */
bool fill_is_first(const struct kv_service *service);

/* Both print their errors and return exit codes. */

/* Refuses a local directory whose owner differs from that of the volume, and links between it and
 * other local data. Otherwise it creates the volume if that is missing, and tells the cluster of a new service, so
 * that health reports a command that never finishes. `o` has fetched the volume's service. */
int fill_prepare(struct orders *o, struct fill *fill);
/* Covers the mount point, and copies its files into a volume that has neither a service nor files. The local files stay
 * as they are. */
int fill_volume(const struct fill *fill);

#endif
