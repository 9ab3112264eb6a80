/* huge.h - memory in huge pages, for direct I/O and for the cache of a mount. io.h declares its functions.
 *
 * A direct write reaches the device as a list of physically contiguous pieces: from the heap one for each 4 KiB, from a huge
 * page a single one. Virtual disks pay for each piece, far more than it costs to copy it (docs/dev/ARCHITECTURE.md). The pages are
 * the kernel's transparent ones: where it has none to give this is ordinary memory, and only speed is lost. */
#ifndef QFS_IO_HUGE_H
#define QFS_IO_HUGE_H

#include "io/io.h"

#define IO_HUGE_PAGE (2u * 1024 * 1024)

#endif
