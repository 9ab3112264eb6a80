/* huge.c - memory in huge pages, see huge.h. */
#include "io/disk/huge.h"

#include <pthread.h>
#include <signal.h>
#include <sys/mman.h>
#include <time.h>

#include "io/io.h"
#include "util/fatal.h"
#include "util/signals.h"

void *io__huge_alloc(size_t bytes)
{
    check(bytes > 0 && bytes % IO_HUGE_PAGE == 0);
    /* mmap() aligns to small pages only: take more, and give back both ends. */
    uint8_t *all = mmap(NULL, bytes + IO_HUGE_PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    fatal_unless(all != MAP_FAILED, "map memory");
    size_t lead = -(uintptr_t)all % IO_HUGE_PAGE;
    if (lead) check(munmap(all, lead) == 0);
    check(munmap(all + lead + bytes, IO_HUGE_PAGE - lead) == 0);
    (void)madvise(all + lead, bytes, MADV_HUGEPAGE);
    return all + lead;
}

void io__huge_free(void *p, size_t bytes) { check(munmap(p, bytes) == 0); }

/* ---- The kernel takes about as long to zero a page as a reader takes to fill it. While the pages in use are growing in
 * number, a thread therefore faults in the next ones. ---- */

#define READY_MAX 2u
#define GROWING_PAGES 8u /* A smaller user gets no pages in advance. */
#define SMALL_PAGE 4096u
#define IDLE_SECONDS 1

static struct {
    pthread_mutex_t lock;
    pthread_cond_t taken;
    void *ready[READY_MAX];
    unsigned count;
    unsigned growth; /* allocations since the last release */
    bool running;
} supply = {.lock = PTHREAD_MUTEX_INITIALIZER, .taken = PTHREAD_COND_INITIALIZER};

/* Returns false if nobody has taken a page for a while. The caller holds the lock. */
static bool await_demand(void)
{
    struct timespec deadline;
    clock_gettime(CLOCK_MONOTONIC, &deadline);
    deadline.tv_sec += IDLE_SECONDS;
    while (supply.count == READY_MAX)
        if (pthread_cond_clockwait(&supply.taken, &supply.lock, CLOCK_MONOTONIC, &deadline)) return false;
    return true;
}

static void *prepare_pages(void *unused)
{
    pthread_mutex_lock(&supply.lock);
    while (await_demand()) {
        pthread_mutex_unlock(&supply.lock);
        uint8_t *page = io__huge_alloc(IO_HUGE_PAGE);
        for (size_t at = 0; at < IO_HUGE_PAGE; at += SMALL_PAGE) page[at] = 0;
        pthread_mutex_lock(&supply.lock);
        supply.ready[supply.count++] = page;
    }
    while (supply.count) io__huge_free(supply.ready[--supply.count], IO_HUGE_PAGE);
    supply.running = false;
    pthread_mutex_unlock(&supply.lock);
    return NULL;
}

static bool start_thread(void)
{
    sigset_t all = signals_all_but_faults(), before;
    pthread_t thread;
    pthread_sigmask(SIG_SETMASK, &all, &before);
    bool started = pthread_create(&thread, NULL, prepare_pages, NULL) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (started) pthread_detach(thread);
    return started;
}

void *io_huge_alloc(size_t bytes)
{
    pthread_mutex_lock(&supply.lock);
    void *page = bytes == IO_HUGE_PAGE && supply.count ? supply.ready[--supply.count] : NULL;
    if (++supply.growth >= GROWING_PAGES && !supply.running) supply.running = start_thread();
    pthread_mutex_unlock(&supply.lock);
    pthread_cond_signal(&supply.taken);
    return page ? page : io__huge_alloc(bytes);
}

void io_huge_free(void *p, size_t bytes)
{
    pthread_mutex_lock(&supply.lock);
    supply.growth = 0;
    pthread_mutex_unlock(&supply.lock);
    io__huge_free(p, bytes);
}
