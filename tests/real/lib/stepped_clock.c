/* With LD_PRELOAD, moves a program's wall clock by as many days as the target of the symbolic link $CLOCK_DAYS says. A
 * test can replace the link while the program runs. */
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now)
{
    char days[16] = "";
    const char *link = getenv("CLOCK_DAYS");
    int result = (int)syscall(SYS_clock_gettime, clock, now);
    if (clock == CLOCK_REALTIME && link && readlink(link, days, sizeof days - 1) > 0)
        now->tv_sec += strtol(days, NULL, 10) * 24 * 3600;
    return result;
}

time_t time(time_t *copy)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (copy) *copy = now.tv_sec;
    return now.tv_sec;
}
