/* scheduler.h - whether threads are waiting for a processor. Private to io/. */
#ifndef QFS_IO_SCHEDULER_H
#define QFS_IO_SCHEDULER_H

#include <stdbool.h>

struct io__load {
    int fd; /* /proc/loadavg, or -1 if it is not consulted */
    long processors;
};

/* Makes the calling thread give way to the loops. */
void io__prefer_throughput(void);

void io__load_open(struct io__load *load);
void io__load_close(struct io__load *load);
/* Whether the machine has more runnable threads than processors at this moment. False if that is unknown. */
bool io__load_exceeds(const struct io__load *load);

#endif
