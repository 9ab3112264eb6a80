/* fill.h - gives a new service its volume, with the files that the service has had on this machine. */
#ifndef QFS_CLI_SERVICE_FILL_H
#define QFS_CLI_SERVICE_FILL_H

#include "cli/service/orders.h"

struct fill {
    const char *cluster, *volume, *point, *options;
};

/* Both print their errors and return exit codes. `o` has fetched the volume's service. */

/* Refuses bad mount options, a local directory whose owner differs from that of the volume, and links to data that
 * would stay behind. Otherwise it creates the volume if that is missing. */
int fill_prepare(struct orders *o, const struct fill *fill);
/* Copies the mount point into a volume that has neither a service nor files. The local files stay as they are. */
int fill_volume(struct orders *o, const struct fill *fill);

#endif
