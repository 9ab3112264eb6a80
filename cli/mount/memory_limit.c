/* memory_limit.c - see memory_limit.h. uv_get_constrained_memory() is not enough: it ignores ancestors, and before
 * libuv 1.45 also cgroup version 2. */
#include "cli/mount/memory_limit.h"

#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/base.h"

#define ROOT "/sys/fs/cgroup"

/* A missing file and the word "max" both mean no limit. */
static uint64_t read_limit(const char *root, const char *group, const char *name)
{
    char path[PATH_MAX];
    char text[32];
    char *end = text;
    if (snprintf(path, sizeof path, "%s%s/%s", root, group, name) >= (int)sizeof path) return UINT64_MAX;
    FILE *file = fopen(path, "re");
    if (!file) return UINT64_MAX;
    uint64_t limit = fgets(text, sizeof text, file) ? strtoull(text, &end, 10) : 0;
    fclose(file);
    return end == text ? UINT64_MAX : limit;
}

/* A container may see only its own group, at the root. The walk ends there, so it finds that limit as well. */
static uint64_t lowest_limit(const char *root, const char *group, const char *name)
{
    char ancestor[PATH_MAX];
    uint64_t limit = UINT64_MAX;
    snprintf(ancestor, sizeof ancestor, "%s", group);
    for (char *end = ancestor + strlen(ancestor); end; end = strrchr(ancestor, '/')) {
        *end = '\0';
        limit = min_u64(limit, read_limit(root, ancestor, name));
    }
    return limit;
}

/* A line of /proc/self/cgroup is "ID:CONTROLLERS:GROUP". Version 2 names no controllers. */
static uint64_t limit_of_hierarchy(char *line)
{
    strsep(&line, ":");
    const char *controllers = strsep(&line, ":");
    const char *group = strsep(&line, "\n");
    if (!group) return UINT64_MAX;
    if (!*controllers)
        return min_u64(lowest_limit(ROOT, group, "memory.max"), lowest_limit(ROOT, group, "memory.high"));
    if (fnmatch("?(*,)memory?(,*)", controllers, FNM_EXTMATCH) != 0) return UINT64_MAX;
    return lowest_limit(ROOT "/memory", group, "memory.limit_in_bytes");
}

uint64_t memory_limit(void)
{
    char line[PATH_MAX];
    uint64_t limit = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    FILE *groups = fopen("/proc/self/cgroup", "re");
    if (!groups) return limit;
    while (fgets(line, sizeof line, groups)) limit = min_u64(limit, limit_of_hierarchy(line));
    fclose(groups);
    return limit;
}
