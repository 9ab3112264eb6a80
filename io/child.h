/* child.h - gives a new process the descriptors and signals of a child. Both functions are async-signal-safe. */
#ifndef QFS_IO_CHILD_H
#define QFS_IO_CHILD_H

#include <fcntl.h>
#include <linux/close_range.h>
#include <signal.h>
#include <unistd.h>

#include "io/io.h"
#include "util/syscalls.h"

static inline int io__move_up(int fd)
{
    if (fd < 0) fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    return fd < 0 || fd > 2 ? fd : fcntl(fd, F_DUPFD_CLOEXEC, 3);
}

static inline bool io__set_fds(const struct io_child_options *o)
{
    int from[3] = {io__move_up(o->stdin_fd), io__move_up(o->stdout_fd), io__move_up(o->stderr_fd)};
    for (int i = 0; i < 3; i++) {
        if (from[i] < 0 || dup2(from[i], i) < 0) return false;
    }
    close_range(3, ~0U, CLOSE_RANGE_CLOEXEC);
    return true;
}

static inline void io__reset_signals(void)
{
    struct sigaction sa = {.sa_handler = SIG_DFL};
    sigset_t none;
    for (int i = 1; i < NSIG; i++) {
        if (i != SIGKILL && i != SIGSTOP) sigaction(i, &sa, NULL);
    }
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

#endif
