/* request_pages.h - the number of pages that the kernel may put into one request. */
#ifndef QFS_MOUNT_SESSION_REQUEST_PAGES_H
#define QFS_MOUNT_SESSION_REQUEST_PAGES_H

#include <stdint.h>

/* The kernel splits a call whose buffer spans more pages. An unaligned buffer spans one page more than its size fills,
 * which libfuse does not allow for. */
static inline uint16_t mount__request_pages(unsigned bytes, unsigned page_bytes)
{
    return (uint16_t)(bytes / page_bytes + 1);
}

#endif
