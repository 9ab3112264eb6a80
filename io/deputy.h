/* deputy.h - lets the thread that runs a loop make a blocking call itself.
 *
 * Handing a log write to another thread and back costs two wake-ups. So a loop that has nothing else to do leaves for
 * this errand itself. A second thread, the deputy, sleeps on the loop's epoll descriptor meanwhile. Usually nothing
 * happens, and the first thread returns to the loop.
 *
 * If an event or a timer does come, the deputy takes over the loop for good, and the first thread becomes the deputy
 * when its call returns. A hanging disk therefore never stops the loop. Only one of the two runs the loop at a time,
 * but the loop's code must not depend on which.
 *
 * A takeover delays its event by a wake-up. After a few in a row, the loop therefore refuses errands for a while.
 *
 * Gain: on three hosts, a lone commit takes 0.88 of the processor time, and 10 instead of 14 wake-ups (medians of 24
 * rounds). `bench/run shell --rows 'lone-*'` has that load. */
#ifndef QFS_IO_DEPUTY_H
#define QFS_IO_DEPUTY_H

#include <stdbool.h>

struct io_loop;

/* As io_loop_run(), but small writes to a log are errands. It returns only when the last one has ended. No disk from
 * io_disk_open() may be closed meanwhile, and a child with die_with_parent may be killed at the end. */
void io_loop_run_with_deputy(struct io_loop *l);

/* ---- private to io/ ---- */

struct io__deputy;
struct uv_loop_s;

/* Exactly one of the two functions is called, before the loop waits again. */
struct io__errand {
    void (*run)(struct io__errand *e);     /* It may block, and must not touch the loop. */
    void (*decline)(struct io__errand *e); /* is called on the loop */
    struct uv_async_s *wake;               /* is sent after run() if the loop has been taken over */
};

/* Calls serve(arg) whenever a thread gets the loop, at first on the calling one. That function returns true when the
 * loop has stopped, and false when io__deputy_leave() has. Meanwhile, `*out` is the deputy. */
void io__deputy_run(struct io__deputy **out, struct uv_loop_s *uv, bool (*serve)(void *arg), void *arg);

/* Returns false if the errand cannot be taken now. In the following functions, `d` may be NULL. */
bool io__deputy_offer(struct io__deputy *d, struct io__errand *e);
/* Returns whether an errand waits, and everything that libuv has to do next would wake the deputy. */
bool io__deputy_may_leave(const struct io__deputy *d);
/* Runs the errand. Returns false if the calling thread has lost the loop, and must not touch it again. */
bool io__deputy_leave(struct io__deputy *d);
/* Gives back the errand that waits, if there is one. */
void io__deputy_decline(struct io__deputy *d);

#endif
