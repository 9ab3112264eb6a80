/* meter.h - reads the kernel's counters for a TCP connection and for its network interface. Private to io/. */
#ifndef QFS_IO_METER_H
#define QFS_IO_METER_H

#include "base/base.h"

/* Both return zeros for what the kernel does not report. */
struct conn_stats io__meter_socket(int fd);
struct net_traffic io__meter_interface(const char *name);

#endif
