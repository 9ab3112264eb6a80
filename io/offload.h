/* offload.h - the threads that run offloaded work (base/work.h). Private to io/. */
#ifndef QFS_IO_OFFLOAD_H
#define QFS_IO_OFFLOAD_H

#include "base/base.h"

enum {
    IO_OFFLOAD_BYTES_MIN = 256 * KIB, /* Less work is not worth two switches between threads. */
    IO_OFFLOADS_MAX = 64,             /* that have started and not completed */
};

/* The operations of the clock door. */
bool io__offload_start(struct clock *clock, struct offload *offload);
void io__offload_cancel(struct clock *clock, struct offload *offload);

#endif
