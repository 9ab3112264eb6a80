/* long_poll.h - an HTTPS request whose reply stays open, for code that has no event loop. It ends within about 16 s if
 * the server's machine falls silent. The caller must ignore SIGPIPE. */
#ifndef QFS_IO_LONG_POLL_H
#define QFS_IO_LONG_POLL_H

#include <stdbool.h>

#include "base/base.h"

struct io_long_poll_request {
    const char *host, *port, *target;
    const char *ca_file; /* must have certified the host */
    const char *token;   /* a bearer token */
};

/* Sends a GET, and blocks for a few seconds at most in each step. Returns NULL unless *status is 200. That is 0 if the
 * server has not replied. */
struct io_long_poll *io_long_poll_open(const struct io_long_poll_request *request, int *status);
int io_long_poll_fd(const struct io_long_poll *poll);
/* Appends what has arrived after the status, starting with the rest of the header. Returns false at the reply's end. */
bool io_long_poll_drain(struct io_long_poll *poll, struct buf *out);
/* It accepts NULL. It sends nothing, so a child process may close its copy. */
void io_long_poll_close(struct io_long_poll *poll);

#endif
