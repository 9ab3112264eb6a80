/* memory.c - tunes the allocator. Faulting a page in costs more than filling it, especially on a virtual machine. */
#include <limits.h>
#include <malloc.h>
#include <openssl/crypto.h>
#include <uv.h>

#include "io/io.h"

void io_retain_heap(uint64_t allocation_max, uint64_t retained)
{
    mallopt(M_MMAP_THRESHOLD, (int)min_u64(allocation_max, INT_MAX));
    mallopt(M_TRIM_THRESHOLD, (int)min_u64(retained, INT_MAX));
}

static void *crypto_malloc(size_t n, const char *file, int line) { return xmalloc(n); }

static void *crypto_realloc(void *p, size_t n, const char *file, int line) { return xrealloc(p, n); }

static void crypto_free(void *p, const char *file, int line) { free(p); }

void io_require_allocations(void)
{
    CRYPTO_set_mem_functions(crypto_malloc, crypto_realloc, crypto_free);
    uv_replace_allocator(xmalloc, xrealloc, xcalloc, free);
}
