/* scheduler.c - keeps the kernel's scheduler from delaying the hand-offs of a commit.
 *
 * A commit passes through several threads, and each runs for only some microseconds. Two things can make one of them
 * wait much longer for its processor: the rest of another program's time slice, and another loop that is polling
 * (spin.h). */
#include "io/scheduler.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "io/io.h"

#define SLICE_NS (100 * NS_PER_US) /* the shortest that Linux allows */
/* Above this, the load is not consulted. The kernel adds up a counter of each processor, and one is usually idle. */
#define PROCESSORS_MAX 16

/* The first version of struct sched_attr, which older C libraries do not declare. */
struct attributes {
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t runtime, deadline, period;
};

static void set_slice(uint32_t policy, uint64_t ns)
{
    struct attributes a = {0};
    if (syscall(SYS_sched_getattr, 0, &a, sizeof a, 0) || a.policy != SCHED_OTHER) return;
    a.policy = policy;
    a.runtime = ns;
    (void)syscall(SYS_sched_setattr, 0, &a, 0);
}

void io_prefer_latency(void) { set_slice(SCHED_OTHER, SLICE_NS); }
void io__prefer_throughput(void) { set_slice(SCHED_BATCH, 0); }

/* Some containers emulate the file through FUSE, which would be too slow. */
void io__load_open(struct io__load *load)
{
    struct statfs fs;
    load->processors = sysconf(_SC_NPROCESSORS_ONLN);
    load->fd = load->processors <= PROCESSORS_MAX ? open("/proc/loadavg", O_RDONLY | O_CLOEXEC) : -1;
    if (load->fd >= 0 && (fstatfs(load->fd, &fs) || fs.f_type != PROC_SUPER_MAGIC)) io__load_close(load);
}

void io__load_close(struct io__load *load)
{
    if (load->fd >= 0) close(load->fd);
    load->fd = -1;
}

/* The fourth field is RUNNABLE/ALL. */
bool io__load_exceeds(const struct io__load *load)
{
    char text[128];
    ssize_t n = load->fd < 0 ? 0 : pread(load->fd, text, sizeof text, 0);
    const char *slash = n > 0 ? memchr(text, '/', (size_t)n) : NULL;
    const char *field = slash ? memrchr(text, ' ', (size_t)(slash - text)) : NULL;
    return field && strtol(field, NULL, 10) > load->processors;
}
