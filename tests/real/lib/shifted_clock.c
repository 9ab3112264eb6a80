/* With LD_PRELOAD, adds SECONDS to a program's wall clock. faketime would also shift the deadlines of its timers. */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#ifndef SECONDS
#define SECONDS 3600
#endif

int clock_gettime(clockid_t clock, struct timespec *now)
{
    int result = (int)syscall(SYS_clock_gettime, clock, now);
    if (clock == CLOCK_REALTIME) now->tv_sec += SECONDS;
    return result;
}

/* Certificates are checked and renewed by this clock. */
#ifdef SHIFT_TIME
time_t time(time_t *out)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (out) *out = now.tv_sec;
    return now.tv_sec;
}
#endif
