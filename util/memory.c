/* memory.c - see memory.h. uv_get_constrained_memory() is not enough: it ignores ancestors, and before libuv 1.45 also
 * cgroup version 2. */
#include "util/memory.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "util/cgroup.h"
#include "util/file.h"
#include "util/node_census.h"

#define SYSTEM_BYTES (UINT64_C(256) * MIB) /* of the RAM, for the kernel and a mount */

enum { LIMITED_GROUPS = 8 }; /* whose count of nodes is remembered */

/* The start of a file, after a line feed, so that every line follows one. */
struct kernel_file {
    char text[8 * KIB];
};

struct memory_survey {
    struct memory_bound tightest, of_node;
    unsigned nodes, limited_groups;
    uint64_t lowest_limit, ram, resident;
    bool has_swap;
};

/* A missing file reads as an empty one. */
static void load(struct kernel_file *file, const char *dir, const char *name)
{
    char path[PATH_MAX];
    int fd = snprintf(path, sizeof path, "%s/%s", dir, name) < (int)sizeof path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    int64_t n = fd < 0 ? 0 : file_read_at(fd, file->text + 1, sizeof file->text - 2, 0);
    file->text[0] = '\n';
    file->text[n > 0 ? n + 1 : 1] = '\0';
    if (fd >= 0) close(fd);
}

static uint64_t number_after(const struct kernel_file *file, const char *label, uint64_t fallback)
{
    const char *at = strstr(file->text, label);
    char *end;
    if (!at) return fallback;
    uint64_t value = strtoull(at += strlen(label), &end, 10);
    return end == at ? fallback : value;
}

/* A missing file and the word "max" both give the fallback. */
static uint64_t number_in(const char *dir, const char *name, uint64_t fallback)
{
    struct kernel_file file;
    load(&file, dir, name);
    return number_after(&file, "\n", fallback);
}

/* `share` is the part of the limit that a node may plan with. */
static void consider(struct memory_survey *s, struct memory_bound bound, uint64_t used, uint64_t share)
{
    bound.available = bound.limit - min_u64(bound.limit, used);
    if (!s->tightest.name || bound.available < s->tightest.available) s->tightest = bound;
    bound.limit = share;
    if (!s->of_node.name || share < s->of_node.limit) s->of_node = bound;
}

/* Only a node's loop asks for more than one node, and it meets the limited groups in the same order each time. */
static unsigned count_nodes(struct memory_survey *s, const char *group)
{
    static struct node_census of_groups[LIMITED_GROUPS];
    struct node_census fresh = {0};
    unsigned nth = s->limited_groups++;
    return node_census_count(nth < LIMITED_GROUPS ? &of_groups[nth] : &fresh, group, s->nodes);
}

static uint64_t reclaimable(const char *group, bool unified)
{
    struct kernel_file stat;
    load(&stat, group, "memory.stat");
    return number_after(&stat, unified ? "\nactive_file " : "\ntotal_active_file ", 0) +
           number_after(&stat, unified ? "\ninactive_file " : "\ntotal_inactive_file ", 0) +
           number_after(&stat, "\nslab_reclaimable ", 0);
}

static void consider_group(void *survey, const char *group, bool unified)
{
    struct memory_survey *s = survey;
    uint64_t limit = number_in(group, unified ? "memory.max" : "memory.limit_in_bytes", UINT64_MAX);
    if (unified) limit = min_u64(limit, number_in(group, "memory.high", UINT64_MAX));
    if (limit > s->ram) return;
    s->lowest_limit = min_u64(s->lowest_limit, limit);
    uint64_t used = number_in(group, unified ? "memory.current" : "memory.usage_in_bytes", 0);
    bool may_swap = unified ? number_in(group, "memory.swap.max", UINT64_MAX) > 0
                            : number_in(group, "memory.memsw.limit_in_bytes", UINT64_MAX) > limit;
    struct memory_bound bound = {.name = "the limit of its control group",
                                 .limit = limit,
                                 .own = s->resident,
                                 .may_swap = s->has_swap && may_swap};
    consider(s, bound, used - min_u64(used, reclaimable(group, unified)), limit / count_nodes(s, group));
}

static void consider_rlimit(struct memory_survey *s, unsigned resource, const char *name, uint64_t used)
{
    struct rlimit r;
    if (getrlimit(resource, &r) == 0 && r.rlim_cur != RLIM_INFINITY)
        consider(s, (struct memory_bound){.name = name, .limit = r.rlim_cur, .own = used, .is_virtual = true}, used,
                 r.rlim_cur);
}

static struct memory_survey survey(unsigned nodes)
{
    struct memory_survey s = {.nodes = nodes,
                              .ram = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE)};
    struct kernel_file file;

    load(&file, "/proc/self", "status");
    s.resident = number_after(&file, "\nRssAnon:", 0) * KIB;
    consider_rlimit(&s, RLIMIT_DATA, "its limit on data (ulimit -d)", number_after(&file, "\nVmData:", 0) * KIB);
    consider_rlimit(&s, RLIMIT_AS, "its limit on address space (ulimit -v)", number_after(&file, "\nVmSize:", 0) * KIB);

    load(&file, "/proc", "meminfo");
    /* An LXC container may see its limit only here. */
    s.ram = min_u64(s.ram, number_after(&file, "\nMemTotal:", s.ram / KIB) * KIB);
    s.lowest_limit = s.ram;
    s.has_swap = number_after(&file, "\nSwapFree:", 0) > 0;
    struct memory_bound ram = {.name = "the machine's RAM", .limit = s.ram, .own = s.resident, .may_swap = s.has_swap};
    consider(&s, ram, s.ram - min_u64(s.ram, number_after(&file, "\nMemAvailable:", s.ram / KIB) * KIB),
             (s.ram - min_u64(s.ram / 4, SYSTEM_BYTES)) / nodes);

    cgroup_walk("memory", consider_group, &s);
    return s;
}

uint64_t memory_limit(void) { return survey(1).lowest_limit; }

struct memory_bound memory_tightest(void) { return survey(1).tightest; }

struct memory_bound memory_of_node(unsigned nodes, struct memory_bound *tightest)
{
    const struct memory_survey s = survey(nodes);
    *tightest = s.tightest;
    return s.of_node;
}
