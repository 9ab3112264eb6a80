/* deputy.c - see deputy.h. */
#include "io/deputy.h"

#include <stdatomic.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include <uv.h>

#include "base/base.h"
#include "util/fatal.h"
#include "util/signals.h"

#define TAKEOVERS_MAX  3u  /* in a row */
#define REFUSED_OFFERS 64u /* after those */

struct io__deputy {
    uv_loop_t *uv;
    bool (*serve)(void *arg);
    void *arg;
    int epoll;                 /* watches `stopped`, and during an errand the loop's own descriptor */
    int stopped;               /* an eventfd */
    struct io__errand *errand; /* offered in this turn, or NULL */
    unsigned takeovers;        /* since the last errand without one */
    unsigned refusals;         /* the offers that are yet to be refused */
    atomic_bool away;          /* One thread is on an errand, so the other has no deputy. */
    atomic_bool vacant;        /* Nobody runs the loop. Whoever clears this does. */
};

static void watch(struct io__deputy *d, int operation, int fd, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.fd = fd};
    fatal_unless(epoll_ctl(d->epoll, operation, fd, &event) == 0, "watch the event loop");
}

/* Returns true when this thread has got the loop, and false when that has stopped. */
static bool stand_by(struct io__deputy *d)
{
    for (struct epoll_event event;;) {
        if (epoll_wait(d->epoll, &event, 1, -1) != 1) continue;
        if (event.data.fd == d->stopped) return false;
        if (atomic_exchange(&d->vacant, false)) return true;
    }
}

static void note_takeover(struct io__deputy *d)
{
    d->takeovers = (d->takeovers + 1) % TAKEOVERS_MAX;
    if (d->takeovers == 0) d->refusals = REFUSED_OFFERS;
}

static void take_turns(struct io__deputy *d, bool has_loop)
{
    while (has_loop || stand_by(d)) {
        if (!has_loop) note_takeover(d);
        has_loop = false;
        if (!d->serve(d->arg)) continue;
        check(!d->errand && eventfd_write(d->stopped, 1) == 0);
        return;
    }
}

static void run_second_thread(void *d) { take_turns(d, false); }

void io__deputy_run(struct io__deputy **out, uv_loop_t *uv, bool (*serve)(void *arg), void *arg)
{
    struct io__deputy d = {.uv = uv, .serve = serve, .arg = arg};
    uv_thread_t thread;
    d.epoll = epoll_create1(EPOLL_CLOEXEC);
    d.stopped = eventfd(0, EFD_CLOEXEC);
    fatal_unless(d.epoll >= 0 && d.stopped >= 0, "create an event descriptor");
    watch(&d, EPOLL_CTL_ADD, d.stopped, EPOLLIN);
    watch(&d, EPOLL_CTL_ADD, uv_backend_fd(uv), EPOLLONESHOT);
    *out = &d;
    /* Unlike the threads of io__thread_start(), it needs the stack and the signals of the first one. */
    fatal_if_error(uv_thread_create(&thread, run_second_thread, &d), "start a thread");
    take_turns(&d, true);
    uv_thread_join(&thread);
    *out = NULL;
    close(d.epoll);
    close(d.stopped);
}

bool io__deputy_offer(struct io__deputy *d, struct io__errand *e)
{
    if (!d || d->errand || atomic_load(&d->away)) return false;
    if (d->refusals) {
        d->refusals--;
        return false;
    }
    d->errand = e;
    return true;
}

/* The timeout is 0 while a handle is closing, or while libuv has yet to add a descriptor to its epoll set. */
bool io__deputy_may_leave(const struct io__deputy *d) { return d && d->errand && uv_backend_timeout(d->uv) < 0; }

/* Signals are left to the deputy, because a thread that hangs in a call would not take them. */
bool io__deputy_leave(struct io__deputy *d)
{
    struct io__errand *e = d->errand;
    const int loop_fd = uv_backend_fd(d->uv);
    sigset_t all = signals_all_but_faults(), old;
    d->errand = NULL;
    check(!atomic_exchange(&d->away, true) && !atomic_exchange(&d->vacant, true));
    watch(d, EPOLL_CTL_MOD, loop_fd, EPOLLONESHOT | EPOLLIN);
    pthread_sigmask(SIG_SETMASK, &all, &old);
    e->run(e);
    const bool has_loop = atomic_exchange(&d->vacant, false);
    if (has_loop) d->takeovers = 0;
    watch(d, EPOLL_CTL_MOD, loop_fd, EPOLLONESHOT);
    atomic_store(&d->away, false);
    if (!has_loop) check(uv_async_send(e->wake) == 0);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    return has_loop;
}

void io__deputy_decline(struct io__deputy *d)
{
    struct io__errand *e = d ? d->errand : NULL;
    if (!e) return;
    d->errand = NULL;
    e->decline(e);
}
