/* http_linger.c - see http_linger.h. */
#include "admin/monitor/http_linger.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define LINGER_NS  (5 * NS_PER_S)
#define READ_BYTES (64 * KIB)

struct slot {
    struct clock *clock;
    struct io_watch *watch; /* NULL: the slot is free */
    struct timer timer;
    int fd;
};

struct http_linger {
    struct io_loop *loop;
    struct slot slots[HTTP_LINGER_MAX];
    unsigned next;
};

static void release(struct slot *slot)
{
    if (!slot->watch) return;
    io_watch_stop(slot->watch);
    slot->watch = NULL;
    clock_disarm(slot->clock, &slot->timer);
    close(slot->fd);
}

static void on_timer(struct timer *timer) { release(timer->arg); }

static void on_readable(void *arg)
{
    struct slot *slot = arg;
    char discarded[READ_BYTES];
    ssize_t n = read(slot->fd, discarded, sizeof discarded);
    if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR)) release(slot);
}

struct http_linger *http_linger_new(struct io_loop *loop)
{
    struct http_linger *linger = xcalloc(1, sizeof *linger);
    linger->loop = loop;
    return linger;
}

void http_linger_free(struct http_linger *linger)
{
    for (unsigned i = 0; i < HTTP_LINGER_MAX; i++) release(&linger->slots[i]);
    free(linger);
}

void http_linger_add(struct http_linger *linger, int fd)
{
    struct slot *slot = &linger->slots[linger->next++ % HTTP_LINGER_MAX];
    release(slot);
    int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (copy < 0) return;
    shutdown(copy, SHUT_WR);
    *slot = (struct slot){.clock = io_clock(linger->loop), .timer = {.fire = on_timer, .arg = slot}, .fd = copy};
    slot->watch = io_watch_readable(linger->loop, copy, on_readable, slot);
    check(slot->watch);
    clock_arm(slot->clock, &slot->timer, clock_now(slot->clock) + LINGER_NS);
}
