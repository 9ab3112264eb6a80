/* core_dump.h - lets the mount die of a signal that dumps core.
 *
 * Before a dump, the kernel waits for every thread and keeps all descriptors open. A notifier thread may be waiting for
 * this mount's reply (guard.c), so the process would never end. A copy of the process therefore makes the dump. */
#ifndef QFS_MOUNT_KERNEL_CORE_DUMP_H
#define QFS_MOUNT_KERNEL_CORE_DUMP_H

/* Leaves a signal alone that is ignored or handled, as by a sanitizer. */
void core_dump__delegate(void);

#endif
