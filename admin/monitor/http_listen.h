/* http_listen.h - opens the listening socket of an HTTP server. */
#ifndef QFS_MONITOR_HTTP_LISTEN_H
#define QFS_MONITOR_HTTP_LISTEN_H

#include "raft/raft.h"

/* The result of http_listen() for an address that other machines could reach. */
#define HTTP_NOT_LOOPBACK (-ENETUNREACH)

/* True for HOST:PORT and [IPV6]:PORT, unless the port is 0. */
bool http_address_valid(const char *addr);
/* Listens on HOST:PORT, [IPV6]:PORT or unix:PATH. The port 0 selects a free one, and an abandoned unix socket is
 * replaced. Returns the descriptor, or a negative error with a static text in `why`. */
int http_listen(const char *addr, bool loopback_only, const char **why);
/* Writes the numeric address of a TCP listener. Returns false for any other socket. */
bool http_listener_address(int fd, char out[ADDR_MAX]);

#endif
