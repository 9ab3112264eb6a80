/* work_lock.c - a counter in a file, incremented under an exclusive lock and read under a shared one. An event spans
 * the time during which its process certainly held the lock. */
#include "admin/verify/worker.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#define TRY_PERCENT   10U /* first try without waiting */
#define CLOSE_PERCENT 10U /* release the lock by closing the file */

/* The byte ranges differ between processes, and all of them include the counter. */
static int set_lock(const struct worker *w, short type, bool wait)
{
    struct flock range = {.l_type = type, .l_whence = SEEK_SET, .l_len = (off_t)(w->process * sizeof(uint64_t))};
    if (w->round->workload == &verify__posix_lock) return fcntl(w->fd, wait ? F_SETLKW : F_SETLK, &range);
    if (w->round->workload == &verify__ofd_lock) return fcntl(w->fd, wait ? F_OFD_SETLKW : F_OFD_SETLK, &range);
    if (type == F_UNLCK) return flock(w->fd, LOCK_UN);
    return flock(w->fd, (type == F_WRLCK ? LOCK_EX : LOCK_SH) | (wait ? 0 : LOCK_NB));
}

static void acquire(struct worker *w, short type)
{
    bool wait = !prng_chance(&w->rng, TRY_PERCENT);
    int result = set_lock(w, type, wait);
    if (result < 0 && !wait && (errno == EAGAIN || errno == EACCES)) result = set_lock(w, type, true);
    verify__must(w, result, "locking");
}

static void release(struct worker *w)
{
    if (prng_chance(&w->rng, CLOSE_PERCENT)) {
        verify__must(w, close(w->fd), "close");
        w->fd = -1;
    } else {
        verify__must(w, set_lock(w, F_UNLCK, false), "unlocking");
    }
}

static void operate(struct worker *w, bool write, struct verify_event *event)
{
    uint64_t counter = 0;
    int fd = verify__kept_file(w, 0);
    acquire(w, write ? F_WRLCK : F_RDLCK);
    event->start = verify__now(w);
    verify__must(w, pread(fd, &counter, sizeof counter, 0), "pread");
    counter += write;
    if (write) verify__must_transfer(w, pwrite(fd, &counter, sizeof counter, 0), sizeof counter, "pwrite");
    event->end = verify__now(w);
    event->value = counter;
    event->what = write ? "held an exclusive lock and raised the counter to" : "held a shared lock and read";
    release(w);
}

static void check_locks(struct worker *w, struct history history, struct verify_failure *failure)
{
    if (verify__check_exclusion(history, failure)) verify__check_counter(history, failure);
}

const struct workload verify__flock = {"flock", NULL, operate, check_locks};
const struct workload verify__posix_lock = {"posix-lock", NULL, operate, check_locks};
const struct workload verify__ofd_lock = {"ofd-lock", NULL, operate, check_locks};
