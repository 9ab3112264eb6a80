/* With LD_PRELOAD, measures the processor time that a thread uses between two polls of its event loop. It appends each
 * time of at least 0.1 ms to the file $LOOP_TIME_FILE, as a line with the milliseconds. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define SHORTEST_MS         0.1
#define KERNEL_SIGSET_BYTES 8L

static double thread_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

static void record(double ms)
{
    const char *path = ms >= SHORTEST_MS ? getenv("LOOP_TIME_FILE") : NULL;
    FILE *file = path ? fopen(path, "ae") : NULL;
    if (!file) return;
    fprintf(file, "%.2f\n", ms);
    fclose(file);
}

int epoll_pwait(int epfd, struct epoll_event *events, int maxevents, int timeout, const sigset_t *ss)
{
    static _Thread_local double woken_at;
    record(thread_ms() - woken_at);
    int result = (int)syscall(SYS_epoll_pwait, epfd, events, maxevents, timeout, ss, KERNEL_SIGSET_BYTES);
    woken_at = thread_ms();
    return result;
}

int epoll_wait(int epfd, struct epoll_event *events, int maxevents, int timeout)
{
    return epoll_pwait(epfd, events, maxevents, timeout, NULL);
}
