/* pidfile.c - see pidfile.h. */
#include "util/pidfile.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

int pidfile_lock(const char *path, pid_t *holder)
{
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    if (fd < 0) return -errno;
    if (flock(fd, LOCK_EX | LOCK_NB)) {
        char text[32] = {0};
        if (holder) *holder = read(fd, text, sizeof text - 1) > 0 ? (pid_t)atoi(text) : 0;
        close(fd);
        return QE_BUSY;
    }
    char text[32];
    int n = snprintf(text, sizeof text, "%d\n", (int)getpid());
    if (ftruncate(fd, 0) || pwrite(fd, text, (size_t)n, 0) != n) {
        int err = -errno;
        close(fd);
        return err;
    }
    return fd;
}

pid_t pidfile_holder(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return 0;
    char text[32] = {0};
    pid_t pid = 0;
    if (flock(fd, LOCK_SH | LOCK_NB) && errno == EWOULDBLOCK && read(fd, text, sizeof text - 1) > 0)
        pid = (pid_t)atoi(text);
    close(fd);
    return pid;
}

void pause_ms(unsigned ms)
{
    struct timespec t = {.tv_sec = ms / 1000, .tv_nsec = (long)(ms % 1000) * 1000000};
    nanosleep(&t, NULL);
}

/* Polls: a process of another parent gives no event to wait for that works without its pid's cooperation. */
static bool gone_within(const char *path, uint64_t ms)
{
    for (uint64_t waited = 0; waited <= ms; waited += 10) {
        if (pidfile_holder(path) == 0) return true;
        pause_ms(10);
    }
    return false;
}

bool pidfile_stop(const char *path, uint64_t grace_ms)
{
    pid_t pid = pidfile_holder(path);
    if (pid <= 1) return true;
    kill(pid, SIGTERM);
    kill(pid, SIGCONT);
    if (gone_within(path, grace_ms)) return true;
    kill(pid, SIGKILL);
    return gone_within(path, 5000);
}
