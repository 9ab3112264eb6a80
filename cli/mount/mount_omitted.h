/* mount_omitted.h - warns that the mount of a snapshot lacks the files of volumes with --no-snapshots. */
#ifndef QFS_CLI_MOUNT_OMITTED_H
#define QFS_CLI_MOUNT_OMITTED_H

#include "admin/client/cluster.h"

/* Names each volume that has files now, that the mount of `subdir` ("/a/b" or "") reaches, and that the snapshot shows
 * as empty. It leaves any error of the cluster for the mount to report. */
void mount_warn_of_omitted(const struct cluster *cluster, const char *snapshot, const char *subdir);

#endif
