/* loader.c - see loader.h.
 *
 * The dynamic loader opens a library like any other file, but the system call comes from the loader's own code. This
 * file avoids /proc/PID/maps, whose lock another thread of the caller may hold while it waits for this mount. */
#include "mount/caller/loader.h"

#include <elf.h>
#include <fcntl.h>
#include <link.h>
#include <sys/syscall.h>

#include "mount/caller/proc.h"
#include "mount/caller/system_call.h"
#include "mount/state.h"

#define LOADER_CODE_BYTES ((uint64_t)256 * KIB)
#define POLL_NS           (100 * NS_PER_US)
#define WAIT_MAX_NS       (200 * NS_PER_MS)
#define AUXV_MAX          64u

enum opener { OPENER_OTHER, OPENER_LOADER, OPENER_RUNNING };

static uint64_t loader_address(pid_t tid)
{
    ElfW(auxv_t) entries[AUXV_MAX] = {0};
    if (proc_read(tid, "auxv", entries, sizeof entries) <= 0) return 0;
    for (unsigned i = 0; i < AUXV_MAX && entries[i].a_type != AT_NULL; i++)
        if (entries[i].a_type == AT_BASE) return entries[i].a_un.a_val;
    return 0;
}

/* musl's loader is also its C library, so the address proves nothing there. It never passes exactly these flags. */
static enum opener classify(pid_t tid)
{
    struct system_call call;
    int err = system_call__read(tid, &call);
    if (err == -EAGAIN) return OPENER_RUNNING;
    if (err || call.number != SYS_openat || call.arguments[2] != (O_RDONLY | O_CLOEXEC)) return OPENER_OTHER;
    uint64_t loader = loader_address(tid);
    return loader && call.address - loader < LOADER_CODE_BYTES ? OPENER_LOADER : OPENER_OTHER;
}

/* The request can arrive before its caller has gone to sleep, and only then does the kernel describe the call. */
static void poll_opener(struct timer *timer)
{
    struct request *r = timer->arg;
    uint64_t now = clock_now(r->m->clock);
    enum opener opener = classify(fuse_req_ctx(r->req)->pid);
    if (opener == OPENER_RUNNING && now - r->delay.since < WAIT_MAX_NS) {
        r->phase = REQUEST_PARKED;
        clock_arm(r->m->clock, timer, now + POLL_NS);
        return;
    }
    r->m->stats.timer_waits += opener == OPENER_RUNNING;
    r->loader.confirmed = opener == OPENER_LOADER;
    r->loader.resume(r);
}

void mount__loader_identify(struct request *r, void (*resume)(struct request *r))
{
    const struct mount *m = r->m;
    bool eligible = m->kernel.direct_mmap && !m->strict && (r->fi.flags & O_ACCMODE) == O_RDONLY;
    r->loader.confirmed = eligible && r->fi.flags & OPEN_FOR_EXEC;
    if (!eligible || r->loader.confirmed || !r->node->pages.elf || system_call__is_hidden()) return resume(r);
    r->loader.resume = resume;
    r->delay.since = clock_now(m->clock);
    r->delay.timer = (struct timer){.fire = poll_opener, .arg = r};
    poll_opener(&r->delay.timer);
}

void mount__loader_note_header(struct node *node, struct slice data)
{
    if (data.n >= SELFMAG) node->pages.elf = memcmp(data.p, ELFMAG, SELFMAG) == 0;
}
