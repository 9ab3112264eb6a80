/* outlook.h - what the status page says besides the problems: since when they exist, whether files can be read, and
 * whether the cluster repairs itself. Times are in seconds since 1970, by this machine's clock. */
#ifndef QFS_MONITOR_OUTLOOK_H
#define QFS_MONITOR_OUTLOOK_H

#include "admin/monitor/problem.h"

/* Sets the onset of each problem. The members know when a node that is down fell silent. Any other problem began no
 * later than the check that first found it. `previous` is the result of the last check, and may be empty. */
void outlook_date(struct problems *list, const struct problems *previous, int64_t now);

/* These return a new JSON string with one or two sentences, or a JSON null if the list has only warnings. */
json_t *outlook_of_files(const struct cluster_facts *f, const struct problems *list);
json_t *outlook_of_repair(const struct cluster_facts *f, const struct problems *list);

#endif
