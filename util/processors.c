/* processors.c - see processors.h. */
#include "util/processors.h"

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/format.h"
#include "util/cgroup.h"
#include "util/file.h"

/* Returns 0 if the file is absent, or has "max" or -1 at that position. */
static uint64_t number_in(const char *group, const char *name, unsigned position)
{
    char *path = str_printf("%s/%s", group, name), *text = file_read_text(path), *word = text;
    while (word && position--) strsep(&word, " ");
    long long number = word ? strtoll(word, NULL, 10) : 0;
    free(text);
    free(path);
    return number > 0 ? (uint64_t)number : 0;
}

static void apply_quota(void *count, const char *group, bool unified)
{
    uint64_t quota = number_in(group, unified ? "cpu.max" : "cpu.cfs_quota_us", 0);
    uint64_t period = quota ? number_in(group, unified ? "cpu.max" : "cpu.cfs_period_us", unified) : 0;
    if (period) *(uint64_t *)count = min_u64(*(uint64_t *)count, (quota + period - 1) / period);
}

uint32_t processors_usable(void)
{
    cpu_set_t set;
    long allowed = sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set) : sysconf(_SC_NPROCESSORS_ONLN);
    uint64_t count = allowed > 0 ? (uint64_t)allowed : 1;
    cgroup_walk("cpu", apply_quota, &count);
    return (uint32_t)count;
}

void processors_be_nicer(int increment) { (void)!nice(increment); }

void processors_renice_session(void)
{
    int value = getpriority(PRIO_PROCESS, 0);
    int fd = value > 0 && getsid(0) == getpid() ? open("/proc/self/autogroup", O_WRONLY | O_CLOEXEC) : -1;
    if (fd < 0) return;
    dprintf(fd, "%d", value);
    close(fd);
}
