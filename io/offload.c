/* offload.c - see offload.h.
 *
 * The threads start with the first work, so most commands have none. They are separate from libuv's pool, whose threads
 * can all be waiting for a disk. */
#include "io/offload.h"

#include <malloc.h>
#include <stdlib.h>

#include "io/io_priv.h"
#include "io/thread.h"

enum { THREADS_MAX = 4 };

struct io__workers {
    struct io__owned owned;
    struct io_loop *loop;
    uv_async_t wake;
    uv_thread_t threads[THREADS_MAX];
    unsigned nthreads, pending;

    uv_mutex_t mutex; /* of the following */
    uv_cond_t queued, ran;
    struct list queue, finished; /* Running work is in neither list. */
    bool stopping;
};

static struct io_loop *loop_of(struct clock *clock) { return container_of(clock, struct io_loop, clock.base); }

static void run_worker(void *arg)
{
    struct io__workers *w = arg;
    io__prefer_throughput();
    uv_mutex_lock(&w->mutex);
    while (!w->stopping) {
        struct list *link = list_pop_front(&w->queue);
        if (!link) {
            uv_cond_wait(&w->queued, &w->mutex);
            continue;
        }
        const struct byte_work work = container_of(link, struct offload, link)->work;
        uv_mutex_unlock(&w->mutex);
        work.run(work.arg, (struct work_part){0});
        uv_mutex_lock(&w->mutex);
        list_push_back(&w->finished, link);
        uv_cond_signal(&w->ran);
        uv_mutex_unlock(&w->mutex);
        check(uv_async_send(&w->wake) == 0);
        uv_mutex_lock(&w->mutex);
    }
    uv_mutex_unlock(&w->mutex);
}

/* A completion may cancel other work or start more. What finishes later wakes the loop again. */
static void on_wake(uv_async_t *wake)
{
    struct io__workers *w = container_of(wake, struct io__workers, wake);
    w->loop->events++;
    for (unsigned left = w->pending; left; left--) {
        uv_mutex_lock(&w->mutex);
        struct list *link = list_pop_front(&w->finished);
        uv_mutex_unlock(&w->mutex);
        if (!link) return;
        struct offload *offload = container_of(link, struct offload, link);
        w->pending--;
        offload->done(offload);
    }
}

static void on_closed(uv_handle_t *wake) { free(container_of((uv_async_t *)wake, struct io__workers, wake)); }

static void workers_close(struct io__owned *owned)
{
    struct io__workers *w = container_of(owned, struct io__workers, owned);
    uv_mutex_lock(&w->mutex);
    w->stopping = true;
    uv_cond_broadcast(&w->queued);
    uv_mutex_unlock(&w->mutex);
    for (unsigned i = 0; i < w->nthreads; i++) uv_thread_join(&w->threads[i]);
    uv_cond_destroy(&w->queued);
    uv_cond_destroy(&w->ran);
    uv_mutex_destroy(&w->mutex);
    w->loop->workers = NULL;
    uv_close((uv_handle_t *)&w->wake, on_closed);
}

/* A process that may not start more threads continues with those that it has got. */
static struct io__workers *workers_new(struct io_loop *loop)
{
    struct io__workers *w = xcalloc(1, sizeof *w);
    w->loop = loop;
    w->owned.close = workers_close;
    list_push_back(&loop->owned, &w->owned.link);
    list_init(&w->queue);
    list_init(&w->finished);
    check(uv_mutex_init(&w->mutex) == 0 && uv_cond_init(&w->queued) == 0 && uv_cond_init(&w->ran) == 0);
    check(uv_async_init(&loop->uv, &w->wake, on_wake) == 0); /* The loop has its event descriptor already. */
    mallopt(M_ARENA_MAX, 1); /* The heap of each thread would take 64 MiB of `ulimit -v`. */
    const uint64_t wanted = min_u64(uv_available_parallelism(), THREADS_MAX);
    while (w->nthreads < wanted && io__thread_start(&w->threads[w->nthreads], run_worker, w) == 0) w->nthreads++;
    return w;
}

bool io__offload_start(struct clock *clock, struct offload *offload)
{
    struct io_loop *loop = loop_of(clock);
    check(offload->work.run && offload->done);
    if (offload->bytes < IO_OFFLOAD_BYTES_MIN || loop->closing) return false;
    if (!loop->workers) loop->workers = workers_new(loop);
    struct io__workers *w = loop->workers;
    if (!w->nthreads || w->pending == IO_OFFLOADS_MAX) return false;
    w->pending++;
    uv_mutex_lock(&w->mutex);
    list_push_back(&w->queue, &offload->link);
    uv_mutex_unlock(&w->mutex);
    uv_cond_signal(&w->queued);
    return true;
}

void io__offload_cancel(struct clock *clock, struct offload *offload)
{
    struct io__workers *w = loop_of(clock)->workers;
    if (!w) return; /* The loop is closing. */
    check(w->pending > 0);
    w->pending--;
    uv_mutex_lock(&w->mutex);
    while (list_empty(&offload->link)) uv_cond_wait(&w->ran, &w->mutex);
    list_remove(&offload->link);
    uv_mutex_unlock(&w->mutex);
}
