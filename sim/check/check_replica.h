/* check_replica.h - checks that applying an entry depends only on the replicated state and that entry.
 *
 * A further store follows the committed log. Again and again it is replaced by one that has restored its image, above
 * all after an entry that is no batch and before a rare operation. Its digest must be that of the servers after every
 * entry, and restoring an image must not change the fields that follow from the map. Images are rare enough that they
 * add only a fixed cost to each entry, however large the map is. */
#ifndef QFS_SIM_CHECK_REPLICA_H
#define QFS_SIM_CHECK_REPLICA_H

#include "sim/cluster.h"

struct sim_replica;

struct sim_replica *sim_replica_new(struct sim_cluster *c);
void sim_replica_free(struct sim_replica *r);
/* Returns the index of the entry that sim_replica_apply() expects next. */
uint64_t sim_replica_next(const struct sim_replica *r);
/* `batch` is NULL for an entry that is none. */
void sim_replica_apply(struct sim_replica *r, const struct blob *batch);
/* Fails the run unless the store has this digest, which a server has after the same entry. */
void sim_replica_check(const struct sim_replica *r, uint64_t digest);

#endif
