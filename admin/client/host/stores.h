/* stores.h - opens the stores of a data directory for log_open(). */
#ifndef QFS_CLUSTER_STORES_H
#define QFS_CLUSTER_STORES_H

#include "admin/client/cluster.h"

/* Adds a path to the configuration, in absolute form. Returns NULL, or what is wrong with it. */
const char *stores_add(struct log_stores_config *config, const char *path);
/* Opens the stores that were added. It cannot fail, because the log reports those that are unusable. */
void stores_open(struct io_loop *loop, struct disk *data, struct log_stores_config *config);
/* For offline tools: adds and opens the stores at the paths where the node last used them. They are only inspected. */
void stores_open_recorded(struct io_loop *loop, struct disk *data, struct log_stores_config *config);
/* To be called after io_disk_close() and before the log is closed. If a disk hangs, the process exits with `code`. */
void stores_close(struct log_stores_config *config, int code);
void stores_free(struct log_stores_config *config); /* after the log is closed */

#endif
