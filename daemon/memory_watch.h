/* memory_watch.h - warns when a node is running out of memory, and ends the process with that cause before the kernel
 * throttles or kills it. It has its own thread, because a node also grows while its start blocks the event loop. */
#ifndef QFS_DAEMON_MEMORY_WATCH_H
#define QFS_DAEMON_MEMORY_WATCH_H

#include "kv/status.h"

/* The watch lasts until the process exits. */
void memory_watch_start(const struct trace *trace);
/* Appends the fields about memory to a node's status. */
void memory_watch_status(struct buf *out);
/* Implements kv_server_config.memory. */
struct kv_memory memory_watch_measure(void *unused, unsigned local);

#endif
