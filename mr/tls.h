/* tls.h (public) - connects MapReduce to a cluster's list of revoked certificates. mr/ has no client for a cluster, so
 * the program supplies one. */
#ifndef QFS_MR_TLS_H
#define QFS_MR_TLS_H

#include "io/io.h"

/* Makes `loop`, until it is freed, reject the certificates revoked in the cluster of the job at `path` (may be NULL).
 * With `wait`, it runs the loop until the list has arrived or a timeout expires. Returns false if it knows no cluster.
 */
typedef bool mr_follow_fn(struct io_loop *loop, const char *path, bool wait);

void mr_tls_init(mr_follow_fn *follow);

/* If this process will use TLS on `address` (may be NULL), lets it survive SIGHUP while it has no event loop: when it
 * plans, stands by or moves to the next job of a chain. The next loop reads the identity file anyway. */
void mr_tls_expect(const char *address);

#endif
