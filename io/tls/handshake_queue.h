/* handshake_queue.h - keeps the handshakes of accepted connections from starving the rest of the loop.
 *
 * A step of a handshake takes milliseconds, and after a failover all mounts dial at once. Ready steps therefore wait
 * here, and the loop runs one in each iteration, after it has sent its frames. Members go first, then the handshakes
 * that have begun, and then the newest connection, because the client of the oldest is about to give up. */
#ifndef QFS_IO_HANDSHAKE_QUEUE_H
#define QFS_IO_HANDSHAKE_QUEUE_H

#include "io/io_priv.h"

struct io__handshake_queue {
    struct list all; /* oldest first */
    unsigned n;
    struct list urgent, fresh; /* the ready ones, in the order in which they run */
    void (*step)(struct io__conn *c);
};

/* Asks the peer's queue for priority if this process is a node. The request is not authenticated, so a stranger can
 * delay clients with it, but not the loop. */
void io__handshake_announce(const struct io__conn *c);
/* Adds an accepted connection. If too many are waiting, it returns the oldest, which the caller must close so that
 * idle ones cannot keep clients out. */
struct io__conn *io__handshake_admit(struct io__conn *c, void (*step)(struct io__conn *c));
/* Queues the next step of such a connection. Its socket must not be polled until then. */
void io__handshake_ready(struct io__conn *c);
/* Runs the next step, and returns false if none was ready. */
bool io__handshake_run(struct io__net *n);
bool io__handshake_crowded(struct conn *conn); /* conn_crowded() */
void io__handshake_remove(struct io__conn *c);

#endif
