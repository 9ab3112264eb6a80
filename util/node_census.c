/* node_census.c - see node_census.h, and cgroups(7). The file cgroup.procs omits the processes of child groups. */
#include "util/node_census.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "util/file.h"
#include "util/now.h"

enum { DEPTH_MAX = 64, PAUSE_FACTOR = 100, DECIMAL = 10 };

static bool is_node(uint64_t pid)
{
    char path[sizeof "/proc/18446744073709551615/cmdline"], command[PATH_MAX + sizeof "node" + 1] = "";
    snprintf(path, sizeof path, "/proc/%llu/cmdline", (unsigned long long)pid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return false;
    int64_t n = file_read_at(fd, command, sizeof command - 1, 0);
    close(fd);
    size_t second = strlen(command) + 1;
    return (int64_t)second < n && strcmp(command + second, "node") == 0;
}

/* A process of another PID namespace is listed as 0. */
static unsigned count_members(int group, unsigned most)
{
    char text[4 * KIB];
    unsigned nodes = 0;
    uint64_t pid = 0;
    int fd = openat(group, "cgroup.procs", O_RDONLY | O_CLOEXEC);
    if (fd < 0) return 0;
    for (ssize_t n; nodes < most && (n = read(fd, text, sizeof text)) > 0;)
        for (const char *c = text; c < text + n && nodes < most; c++) {
            if (*c == '\n') nodes += pid && is_node(pid);
            pid = *c == '\n' ? 0 : pid * DECIMAL + (uint64_t)(*c - '0');
        }
    close(fd);
    return nodes;
}

static bool is_child(const struct dirent64 *entry)
{
    return entry->d_type == DT_DIR && strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds it. */
static unsigned count_tree(int parent, const char *name, unsigned most, unsigned depth)
{
    _Alignas(struct dirent64) char entries[2 * KIB];
    int group = openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (group < 0) return 0;
    unsigned nodes = count_members(group, most);
    for (ssize_t n; nodes < most && depth < DEPTH_MAX && (n = getdents64(group, entries, sizeof entries)) > 0;)
        for (ssize_t at = 0; at < n && nodes < most;) {
            const struct dirent64 *entry = (const struct dirent64 *)(entries + at);
            if (is_child(entry)) nodes += count_tree(group, entry->d_name, most - nodes, depth + 1);
            at += entry->d_reclen;
        }
    close(group);
    check(nodes <= most);
    return nodes;
}

unsigned node_census_count(struct node_census *census, const char *group, unsigned most)
{
    check(most >= 1);
    if (most == 1) return 1;
    if (now_ns(CLOCK_MONOTONIC) >= census->due_ns) {
        uint64_t before = now_ns(CLOCK_THREAD_CPUTIME_ID);
        census->nodes = count_tree(AT_FDCWD, group, most, 0);
        census->due_ns = now_ns(CLOCK_MONOTONIC) + PAUSE_FACTOR * (now_ns(CLOCK_THREAD_CPUTIME_ID) - before);
    }
    return (unsigned)min_u64(max_u64(census->nodes, 1), most);
}
