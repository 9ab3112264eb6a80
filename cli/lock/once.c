/* once.c - see once.h. */
#include "cli/lock/once.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <time.h>

#include "util/file.h"
#include "util/supervisor.h"

#define ATTRIBUTE  "user.once-per"
#define TEXT_BYTES 64

static uint64_t milliseconds(struct timespec t) { return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / NS_PER_MS; }

struct once once_begin(uint64_t period_ms)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (struct once){.period_ms = period_ms, .began = supervisor_now(), .called.own_ms = milliseconds(now)};
}

int once_check(struct once *once, int fd)
{
    char text[TEXT_BYTES] = "", *rest;
    struct stat touched;
    if (fgetxattr(fd, ATTRIBUTE, text, sizeof text - 1) < 0 && errno != ENODATA && errno != ERANGE) return -errno;
    /* The new ctime reveals the cluster's clock, also on a full disk. The touch proves the permission to record a run.
     */
    if (futimens(fd, NULL) || fstat(fd, &touched)) return -errno;
    uint64_t now_ms = milliseconds(touched.st_ctim);
    once->called.cluster_ms = now_ms - (supervisor_now() - once->began) / NS_PER_MS;
    struct once_time last = {.own_ms = strtoull(text, &rest, 10)};
    last.cluster_ms = strtoull(rest, &rest, 10);
    bool overtaken = last.cluster_ms >= once->called.cluster_ms && last.cluster_ms <= now_ms;
    once->has_run = last.cluster_ms && !*rest && (overtaken || once_same_period(last, once->called, once->period_ms));
    return 0;
}

int once_record(const struct once *once, int fd)
{
    char text[TEXT_BYTES];
    snprintf(text, sizeof text, "%" PRIu64 " %" PRIu64, once->called.own_ms, once->called.cluster_ms);
    return fsetxattr(fd, ATTRIBUTE, text, strlen(text), 0) ? -errno : file_sync(fd);
}
