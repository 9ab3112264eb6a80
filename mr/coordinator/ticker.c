/* ticker.c - see ticker.h. */
#include "mr/coordinator/ticker.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "mr/util.h"

#define TICK_NS        (500 * NS_PER_MS) /* half of the shortest --worker-timeout */
#define TICKS_PER_LINE 4U

struct mr_ticker {
    const char *step;
    size_t files;
    atomic_size_t done;
    struct jobdir *job;
    pthread_t thread;
    bool runs; /* The step goes on in silence if there is no thread. */
    sem_t stop;
};

static bool await_tick(struct mr_ticker *t)
{
    uint64_t at = mr__now() + TICK_NS;
    struct timespec deadline = {(time_t)(at / NS_PER_S), (long)(at % NS_PER_S)};
    return sem_clockwait(&t->stop, CLOCK_MONOTONIC, &deadline) < 0;
}

static void *tick(void *arg)
{
    struct mr_ticker *t = arg;
    uint64_t began = mr__now();
    for (unsigned ticks = 1; await_tick(t); ticks++) {
        if (t->job) (void)!mr__jobdir_beat(t->job);
        if (ticks % TICKS_PER_LINE) continue;
        unsigned long long seconds = (mr__now() - began) / NS_PER_S;
        if (t->files)
            mr__say("%s: %zu/%zu files, %llu s", t->step, atomic_load(&t->done), t->files, seconds);
        else
            mr__say("%s: %llu s", t->step, seconds);
    }
    return NULL;
}

struct mr_ticker *mr__ticker_start(const char *step, size_t files, struct jobdir *job)
{
    struct mr_ticker *t = xmalloc(sizeof *t);
    *t = (struct mr_ticker){.step = step, .files = files, .job = job};
    sem_init(&t->stop, 0, 0);
    t->runs = pthread_create(&t->thread, NULL, tick, t) == 0;
    return t;
}

void mr__ticker_count(struct mr_ticker *t) { atomic_fetch_add(&t->done, 1); }

void mr__ticker_stop(struct mr_ticker *t)
{
    sem_post(&t->stop);
    if (t->runs) pthread_join(t->thread, NULL);
    sem_destroy(&t->stop);
    free(t);
}
