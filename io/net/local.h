/* local.h - finds out whether a connection stays on this machine. */
#ifndef QFS_IO_LOCAL_H
#define QFS_IO_LOCAL_H

#include <stdbool.h>

/* Whether the other end of the connected socket is in this network namespace, or is a unix socket. */
bool io__peer_is_local(int fd);

#endif
