/* fill.h - gives a new service its volume, with the files that the service has had on this machine. */
#ifndef QFS_CLI_SERVICE_FILL_H
#define QFS_CLI_SERVICE_FILL_H

#include "cli/service/orders.h"

struct fill {
    const char *cluster, *volume, *point, *options;
};

/* Both print their errors and return exit codes. `o` has fetched the volume's service. */

/* Refuses bad mount options, and a local directory whose owner differs from that of the volume. */
int fill_check(struct orders *o, const struct fill *fill);
/* Creates the volume if it is missing. If it has neither a service nor files, it gets a copy of the mount point. The
 * local files stay as they are. */
int fill_volume(struct orders *o, const struct fill *fill);

#endif
