/* cgroup.c - see cgroup.h. */
#include "util/cgroup.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "util/file.h"

#define ROOT "/sys/fs/cgroup"

/* A line of /proc/self/cgroup is "ID:CONTROLLERS:GROUP". Version 2 names no controllers. A container may see only its
 * own group, at the root. The walk ends there, so it finds that limit as well. */
static void walk_hierarchy(char *line, const char *controller, cgroup_visit_fn *visit, void *arg)
{
    char group[PATH_MAX];
    strsep(&line, ":");
    char *controllers = strsep(&line, ":");
    if (!line) return;
    bool unified = !*controllers, matches = unified;
    while (controllers && !matches) matches = strcmp(strsep(&controllers, ","), controller) == 0;
    int length = snprintf(group, sizeof group, ROOT "%s%s%s", unified ? "" : "/", unified ? "" : controller, line);
    if (!matches || length >= (int)sizeof group) return;
    const char *below_root = group + length - strlen(line);
    for (char *end = group + length; end; end = strrchr(below_root, '/')) {
        *end = '\0';
        visit(arg, group, unified);
    }
}

void cgroup_walk(const char *controller, cgroup_visit_fn *visit, void *arg)
{
    char text[8 * KIB];
    int fd = open("/proc/self/cgroup", O_RDONLY | O_CLOEXEC);
    if (fd < 0) return;
    int64_t n = file_read_at(fd, text, sizeof text - 1, 0);
    close(fd);
    text[n > 0 ? n : 0] = '\0';
    for (char *rest = text; rest;) walk_hierarchy(strsep(&rest, "\n"), controller, visit, arg);
}
