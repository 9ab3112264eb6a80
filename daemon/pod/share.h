/* share.h - decides how much a member may take of a filesystem that it has in common with the kubelet.
 *
 * The kubelet evicts pods below 15 % of free space, but deletes unused images only below 16 %. A member that always
 * left more than that free would therefore be stopped for good by old images. Instead its own files get a limit, which
 * leaves a part to the pods beside what other programs use. That use is measured at each start, and the lowest result
 * counts, so that old images never reduce the share. */
#ifndef QFS_DAEMON_POD_SHARE_H
#define QFS_DAEMON_POD_SHARE_H

#include "base/base.h"

struct pod_config;

struct share_facts {
    uint64_t total, others, own; /* the filesystem, and the bytes of other programs and of the member */
    uint32_t percent;            /* for the pods */
    bool is_planned;             /* The cluster is new, or the member has had a share before. */
};

/* Returns the share in bytes, or 0 for none. A limit that the cluster has not grown under could refuse its writes,
 * displace its snapshots or keep a new member from fetching the data. Unless it is planned, it therefore applies only
 * to a member whose data is well below it. */
uint64_t share_choose(struct share_facts facts);
/* Measures the filesystem, and stores the result in the member's directory. Returns 0 or a negative errno. */
int share_settle(const struct pod_config *config, bool is_new_cluster, uint64_t *share);

#endif
