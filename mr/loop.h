/* loop.h - creates the event loop of a coordinator or worker. */
#ifndef QFS_MR_LOOP_H
#define QFS_MR_LOOP_H

#include "mr/tls.h"

/* The loop prints network warnings. With an identity it accepts only peers that may write, because a coordinator runs
 * commands on its workers and a worker decides what the output contains. */
struct io_loop *mr__loop_new(void);

/* Returns true if connections to or from `address` (may be NULL) use TLS with an identity of the cluster.
 * A job's own key (key.h) is never reloaded or revoked, so it does not count. */
bool mr__uses_tls(const char *address);
/* Makes SIGHUP reload the identity and call also(arg), if `also` is not NULL. */
void mr__loop_reloads(struct io_loop *loop, void (*also)(void *arg, int signum), void *arg);
/* Calls the function given to mr_tls_init(). */
mr_follow_fn mr__loop_follow;

#endif
