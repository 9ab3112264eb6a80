/* http_linger.h - discards the rest of a refused request for a few seconds.
 *
 * Closing a socket with unread input resets the connection, and a client that is still sending would then report that
 * instead of the response. */
#ifndef QFS_MONITOR_HTTP_LINGER_H
#define QFS_MONITOR_HTTP_LINGER_H

#include "io/io.h"

#define HTTP_LINGER_MAX 256U /* A further socket replaces the oldest. */

struct http_linger;

struct http_linger *http_linger_new(struct io_loop *loop);
void http_linger_free(struct http_linger *linger);
/* Keeps a duplicate of the socket, so the caller closes its own. */
void http_linger_add(struct http_linger *linger, int fd);

#endif
