/* uplink.h - finds the network interface through which a connection leaves this machine. Private to io/.
 *
 * That is not always the interface with the connection's address. The counters of a bridge or a VLAN lack the traffic
 * of guests and other VLANs, which fills the same cable. */
#ifndef QFS_IO_UPLINK_H
#define QFS_IO_UPLINK_H

#include <net/if.h>
#include <stdbool.h>

/* Returns false if the socket is not a connected TCP socket, or has no route. */
bool io__socket_uplink(int fd, char name[IF_NAMESIZE]);

#endif
