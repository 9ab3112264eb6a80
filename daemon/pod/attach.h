/* attach.h - the mounts behind the CSI service. A Node has one for each volume that its pods use, and binds it to each
 * pod's directory. The mount of a ReadWriteOnce volume is exclusive only while one of those pods can write.
 *
 * All state is in the kernel's mount table and in the root directory of host.h, so the agent can restart at any time.
 * Calls may run in several processes at once. Their argument is a struct pod_config. */
#ifndef QFS_DAEMON_POD_ATTACH_H
#define QFS_DAEMON_POD_ATTACH_H

#include "daemon/csi/node_service.h"
#include "daemon/pod/pod.h"

#define ATTACH_CLUSTER_FILE "/etc/cluster"

enum grpc_status attach_publish(void *config, const struct csi_request *request, struct buf *why);
enum grpc_status attach_unpublish(void *config, const struct csi_request *request, struct buf *why);
/* If the pod's mount has died, this also replaces it, so that a container finds the volume when it restarts. The
 * kubelet asks every minute or two. A Node whose kubelet has stopped therefore never takes an exclusive volume back. */
enum grpc_status attach_measure(void *config, const struct csi_request *request, struct statvfs *out, struct buf *why);

/* Upgrades the mounts that do not run the installed program. Returns false if one remains. */
bool attach_upgrade(const struct pod_config *config);

#endif
