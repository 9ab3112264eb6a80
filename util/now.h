/* now.h - reads a system clock, for code that has no event loop. */
#ifndef QFS_UTIL_NOW_H
#define QFS_UTIL_NOW_H

#include <time.h>

#include "base/base.h"

/* A signal handler may call it. */
static inline uint64_t now_ns(clockid_t clock)
{
    struct timespec time;
    clock_gettime(clock, &time);
    return (uint64_t)time.tv_sec * NS_PER_S + (uint64_t)time.tv_nsec;
}

#endif
