/* salvage.h - reads file data from the segments of a directory that log_open() refuses, or from a store on its own.
 *
 * Records name their log index and offset, so they need no checkpoint. A LOG segment may also hold entries that were
 * never committed, whose indexes were used again. Only those that a later batch proves to be committed are reported. */
#ifndef QFS_RAFT_LOG_SALVAGE_H
#define QFS_RAFT_LOG_SALVAGE_H

#include "base/base.h"

/* Both functions block, change nothing and skip damaged pages. */

/* Finds the cluster that wrote the newest segment. Returns 0, -ENOENT if no segment names one, or another error. */
int log_salvage_cluster(struct disk *disk, uint64_t *cluster);
/* Reports the bytes of committed entries in no particular order, possibly more than once. It stops when `emit` returns
 * an error, and returns that. */
typedef int log_salvage_fn(void *ctx, uint64_t index, uint32_t off, struct slice bytes);
int log_salvage(struct disk *disk, log_salvage_fn *emit, void *ctx);

#endif
