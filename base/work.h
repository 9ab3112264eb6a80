/* work.h - the work on each byte of file data, such as checksums and compression, which leaves the event loop.
 *
 * A component describes such work as a pure function. It attaches the function to a disk operation (struct disk_io), or
 * offloads it by itself (struct offload). io/ runs it on a thread, and the simulator runs it at any time and in any
 * order. Until the completion, the loop must not change what the function reads, nor touch what it writes. */
#ifndef QFS_BASE_WORK_H
#define QFS_BASE_WORK_H

#include <stdint.h>

/* Bytes `at` to `at + n` of a disk operation, which are whole blocks. `p` points to them, perhaps in another buffer
 * than that of the operation. Offloaded work gets an empty part. */
struct work_part {
    uint8_t *p;
    uint32_t at, n;
};

/* `run` never waits, uses no door and changes no reference count. */
struct byte_work {
    void (*run)(void *arg, struct work_part part);
    void *arg;
};

#endif
