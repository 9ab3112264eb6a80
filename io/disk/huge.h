/* huge.h - memory in huge pages, to make direct writes from. Private to io/.
 *
 * A direct write reaches the device as a list of physically contiguous pieces: from the heap one for each 4 KiB, from a huge
 * page a single one. Virtual disks pay for each piece, far more than it costs to copy it (docs/dev/ARCHITECTURE.md). The pages are
 * the kernel's transparent ones: where it has none to give this is ordinary memory, and only speed is lost. */
#ifndef QFS_IO_HUGE_H
#define QFS_IO_HUGE_H

#include <stddef.h>

#define IO_HUGE_PAGE (2u * 1024 * 1024)

/* `bytes` zeros, a multiple of IO_HUGE_PAGE, aligned to that. A page takes memory once it is written to. Without address space
 * it ends the process, as xmalloc() does. The caller frees them with io__huge_free() and the same size. */
void *io__huge_alloc(size_t bytes);
void io__huge_free(void *p, size_t bytes);

#endif
