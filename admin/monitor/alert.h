/* alert.h - decides whether the health of a cluster has changed enough to notify its operator. */
#ifndef QFS_MONITOR_ALERT_H
#define QFS_MONITOR_ALERT_H

#include "base/base.h"

/* A report is the verdict and then each problem, one on a line. */
#define ALERT_HEALTHY "ok\n"

/* Returns false if two reports differ only in figures, such as the bytes and the time that a repair has left. The
 * numbers of nodes and the paths of disks are no figures. */
bool alert_differs(const char *earlier, const char *current);

#endif
