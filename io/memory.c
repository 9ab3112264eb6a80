/* memory.c - tunes the allocator. Faulting a page in costs more than filling it, especially on a virtual machine. */
#include <limits.h>
#include <malloc.h>

#include "io/io.h"

void io_retain_heap(uint64_t allocation_max, uint64_t retained)
{
    mallopt(M_MMAP_THRESHOLD, (int)min_u64(allocation_max, INT_MAX));
    mallopt(M_TRIM_THRESHOLD, (int)min_u64(retained, INT_MAX));
}
