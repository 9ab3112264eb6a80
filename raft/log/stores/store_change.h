/* store_change.h (public) - changes the stores of a running log. Nothing here deletes data from a disk that may be
 * needed. */
#ifndef QFS_RAFT_LOG_STORES_STORE_CHANGE_H
#define QFS_RAFT_LOG_STORES_STORE_CHANGE_H

#include "raft/log/stores/disks.h"

#define LOG_STORE_MARKER_BYTES (2u * DISK_BLOCK)

/* Returns the position in log_stores_config.dirs for a further directory, -EEXIST or -ENOSPC. The log no longer uses
 * the door that was at this position. */
int log_store_position(const struct log *log, const char *path);
void log_store_add(struct log *log, struct log_store_dir dir);
/* Starts or cancels moving the data off the store that is at `path` now. The log records the request until
 * it finds the file LOG_STORE_RETIRE, which then stands for it. */
void log_store_retire(struct log *log, const char *path, bool retire);
/* Stops using a retiring, retired or faulty directory, and gives up its store. Repeat it until log_disks() omits the
 * path. */
void log_store_remove(struct log *log, const char *path);

/* Returns true while the log is reading a store of an earlier data directory, whose data then need not be fetched. */
bool log_adopts_store(const struct log *log);

/* These work on the contents of the file LOG_STORE_MARKER. The first returns 0, -ENOENT or QE_VERSION. */
int log_marker_owner(struct slice marker, uint64_t *cluster, uint64_t *node);
void log_marker_assign(uint8_t marker[LOG_STORE_MARKER_BYTES], uint64_t node);
/* Takes the contents of the file `meta`, and returns whether `quorumfs recover` has moved it out of this cluster. */
bool log_was_in_cluster(struct slice meta, uint64_t cluster_id);
/* Takes the same, and returns the id of its node, or 0 if no copy is intact. */
uint64_t log_meta_node(struct slice meta);

/* The log of a node, for the functions above. */
struct node;
struct log *node_log(struct node *n);

/* Returns the path of a store on which log_open() has found data of entries after the end of the log, or NULL. If no
 * other voter can supply those entries, the data directory is an older copy, and running would delete that data. */
const char *log_store_ahead(const struct log *log);
/* Call this before the first append. A store that is absent or unscanned now, and then turns out to have such data, is
 * only read until the operator gives that data up. */
void log_expect_no_later_data(struct log *log);

#endif
