/* lineage.h - the clusters to which a data directory belonged before `quorumfs recover`.
 *
 * A store's marker names the former cluster until the node can rewrite it. The lineage shows that such a store is the
 * node's own, and which of its entries are valid. It is part of `meta`, so it changes together with the cluster id.
 *
 * The rewritten marker has a lineage of its own, because the invalid entries stay in the store until their segments are
 * compacted. There, the id of a former cluster is a segment number above all those that it has written. */
#ifndef QFS_RAFT_LOG_LINEAGE_H
#define QFS_RAFT_LOG_LINEAGE_H

#include "base/base.h"

#define LOG_FORMER_MAX 16u
#define LINEAGE_BYTES  (LOG_FORMER_MAX * 16u)

struct former_cluster {
    uint64_t id;
    uint64_t horizon; /* From this index on, its entries may differ from those of the present cluster. */
};

struct lineage {
    struct former_cluster former[LOG_FORMER_MAX]; /* the newest first; unused ones are zeroed */
};

/* Records that the directory leaves a cluster. The oldest record makes way if necessary. */
void raft__lineage_add(struct lineage *l, struct former_cluster left);
/* Returns 0 unless the cluster is a former one. */
uint64_t raft__lineage_horizon(const struct lineage *l, uint64_t cluster);
/* Takes the lineage of a marker. Returns 0 if the present cluster has written the segment. */
uint64_t raft__lineage_segment_horizon(const struct lineage *l, uint64_t segment);
void raft__lineage_put(uint8_t *to, const struct lineage *l);
struct lineage raft__lineage_get(const uint8_t *from);

#endif
