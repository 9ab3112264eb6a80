/* arena.c - see arena.h. Only one thread at a time may use arenas. */
#include "mr/shuffle/arena.h"

#include <stdlib.h>
#include <sys/mman.h>

#include "util/fatal.h"

#define SMALL_BLOCK (MIB)
#define HUGE_PAGE   (2 * MIB)
#define KEPT_MAX    32U
#define SPACE_SHARE 8U /* A task has several tables, and needs other memory too. */

/* Clearing a new page costs more than filling it. */
static void *kept[KEPT_MAX];
static size_t kept_n;

static void *map_pages(size_t bytes)
{
    return mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
}

/* With small pages, each access to a large table costs a walk of the page tables. */
void *mr__pages_new(size_t bytes)
{
    void *pages = map_pages(bytes);
    fatal_unless(pages != MAP_FAILED, "map memory");
    (void)madvise(pages, bytes, MADV_HUGEPAGE);
    return pages;
}

/* A small job would spend a tenth of its time on clearing huge pages. */
void *mr__pages_growing(size_t bytes)
{
    void *pages = mr__pages_new(bytes);
    (void)madvise(pages, min_u64(bytes, SMALL_BLOCK / 4), MADV_NOHUGEPAGE);
    return pages;
}

void mr__pages_free(void *pages, size_t bytes) { check(!pages || munmap(pages, bytes) == 0); }

size_t mr__pages_affordable(size_t bytes)
{
    for (; bytes > MIB; bytes /= 2) {
        void *probe = map_pages(SPACE_SHARE * bytes);
        if (probe == MAP_FAILED) continue;
        mr__pages_free(probe, SPACE_SHARE * bytes);
        break;
    }
    return bytes;
}

void mr__arena_grow(struct arena *a, size_t least)
{
    a->left = least > SMALL_BLOCK / 4 ? least : a->bytes < SMALL_BLOCK ? SMALL_BLOCK : HUGE_PAGE;
    a->at = a->left != HUGE_PAGE ? xmalloc(a->left) : kept_n ? kept[--kept_n] : mr__pages_new(HUGE_PAGE);
    a->bytes += a->left;
    buf_append(&a->blocks, &(struct slice){a->at, a->left}, sizeof(struct slice));
}

void mr__arena_clear(struct arena *a)
{
    const struct slice *blocks = (const struct slice *)a->blocks.p;
    for (size_t i = 0; i < a->blocks.n / sizeof *blocks; i++) {
        void *block = (void *)blocks[i].p;
        if (blocks[i].n != HUGE_PAGE)
            free(block);
        else if (kept_n < KEPT_MAX)
            kept[kept_n++] = block;
        else
            mr__pages_free(block, HUGE_PAGE);
    }
    buf_free(&a->blocks);
    *a = (struct arena){0};
}

void mr__arena_release(void)
{
    while (kept_n) mr__pages_free(kept[--kept_n], HUGE_PAGE);
}
