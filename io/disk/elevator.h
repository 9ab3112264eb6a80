/* elevator.h - orders the reads of a store.
 *
 * While reads are slow, only one runs at a time, and they go in the order of the files and offsets. The speed is
 * measured, because virtual disks and USB adapters misreport whether they rotate. */
#ifndef QFS_IO_ELEVATOR_H
#define QFS_IO_ELEVATOR_H

#include "base/base.h"

struct io__elevator {
    char name[DISK_NAME_MAX]; /* These two are the start of the latest read. */
    uint64_t off;
    uint64_t begun_ns, slow_until_ns;
    unsigned running, overtaken;
};

/* Returns how long the next read has to wait, unless a running one ends first. */
uint64_t io__elevator_delay(const struct io__elevator *e, uint64_t now_ns);
/* Removes the next read from a list of disk_io.link. Returns NULL if that is empty. */
struct list *io__elevator_take(struct io__elevator *e, struct list *queue, uint64_t now_ns);
void io__elevator_done(struct io__elevator *e, uint64_t begun_ns, uint64_t now_ns);

#endif
