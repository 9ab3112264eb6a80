/* short_reads.c - see short_reads.h. */
#include "mount/kernel/short_reads.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mount/caller/thread.h"
#include "mount/state.h"

/* The kernel accepts no size during a local call that extends the file, and that call may be waiting for the pages. */
enum { ATTEMPTS_MAX = 1000, RETRY_US = 500 };

struct size_probe {
    struct list link;
    const struct pages *pages;
    void (*advance)(struct request *r); /* of a probe that a request waits for */
    pid_t caller;
    dev_t device;
    uint64_t ino;
    uint64_t end;      /* of the file, if the READ has found it */
    uint64_t new_size; /* in the answer to a thread that lowers the size */
    bool lowers, answered, cancelled;
    _Atomic uint64_t kernel_size;
    _Atomic pid_t thread; /* while it lowers the size */
};

static bool probe_descriptor(int dir, const char *name, void *arg)
{
    struct size_probe *p = arg;
    struct statx st;
    if (statx(dir, name, AT_STATX_DONT_SYNC, STATX_SIZE, &st) != 0) return false;
    p->kernel_size = st.stx_size;
    if (st.stx_size <= p->end) return true;
    if (p->lowers) {
        p->thread = gettid();
        statx(dir, name, AT_STATX_FORCE_SYNC, STATX_SIZE, &st);
        p->thread = 0;
    } else {
        usleep(RETRY_US);
    }
    return true;
}

static int run_probe(const void *arg)
{
    struct size_probe *p = (struct size_probe *)arg;
    mount__outwait_raiser(p->pages);
    if (!thread__with_descriptor(p->caller, p->device, p->ino, probe_descriptor, p)) return -ENOENT;
    return p->kernel_size > p->end ? -EAGAIN : 0;
}

/* A probe must not queue, because all running notifications may be waiting for the pages. */
static bool has_free_thread(const struct mount *m) { return m->notifier.nprobes < URGENT_NOTIFIERS_MAX; }

static void start_probe(const struct request *r, struct notice notice, void (*advance)(struct request *r))
{
    struct size_probe *p = xmalloc(sizeof *p);
    *p = (struct size_probe){.pages = &r->node->pages,
                             .advance = advance,
                             .caller = fuse_req_ctx(r->req)->pid,
                             .device = r->m->device,
                             .ino = r->node->ino,
                             .end = r->data.n < r->size ? r->off + r->data.n : UINT64_MAX,
                             .lowers = !notice.request};
    list_push_back(&r->m->notifier.probes, &p->link);
    r->m->notifier.nprobes++;
    r->node->pages.lowering += p->lowers;
    mount__node_pin(r->m, r->node);
    notice.node = r->node;
    notice.urgent = true;
    notice.run = run_probe;
    notice.arg = p;
    mount__notify(r->m, &notice);
}

static void end_probe(struct mount *m, const struct notice *notice)
{
    struct size_probe *p = (struct size_probe *)notice->arg;
    m->notifier.nprobes--;
    notice->node->pages.lowering -= p->lowers;
    mount__node_unpin(m, notice->node);
    list_remove(&p->link);
    free(p);
}

static bool is_being_lowered(const struct mount *m, uint64_t ino)
{
    list_for_each(link, &m->notifier.probes)
    {
        const struct size_probe *p = container_of(link, struct size_probe, link);
        if (p->ino == ino && p->lowers && !p->answered && !p->cancelled) return true;
    }
    return false;
}

/* Lowering the size clears the rest of the last page, even in a pipe, so it must not follow the reply to a READ.
 * Returns false if a thread already has a smaller size, and has yet to install it. */
static bool cancel_lowering(struct mount *m, uint64_t ino, uint64_t kernel_size)
{
    bool settled = true;
    list_for_each(link, &m->notifier.probes)
    {
        struct size_probe *p = container_of(link, struct size_probe, link);
        if (p->ino != ino || !p->lowers) continue;
        p->cancelled = true;
        settled &= !p->answered || p->new_size >= kernel_size;
    }
    return settled;
}

static void read_again(struct request *r, void (*advance)(struct request *r))
{
    r->ordering.phase = ORDER_RESUME;
    advance(r);
}

static void on_measured(struct mount *m, const struct notice *notice)
{
    struct request *r = notice->request;
    const struct size_probe *p = notice->arg;
    uint64_t kernel_size = p->kernel_size;
    void (*advance)(struct request * r) = p->advance;
    end_probe(m, notice);
    if (!r) return;
    if (notice->status == 0 && !cancel_lowering(m, r->node->ino, kernel_size)) return read_again(r, advance);
    /* The data of a file that has grown back can cover the kernel's size although that was never reduced. */
    if (notice->status == 0 && r->data.n < r->size && kernel_size <= r->node->pages.size)
        r->node->pages.shrinks_adopted = notice->shrinks;
    if (notice->status != -EAGAIN) return advance(r);
    if (has_free_thread(m) && !is_being_lowered(m, r->node->ino))
        start_probe(r, (struct notice){.done = end_probe}, NULL);
    read_again(r, advance);
}

void mount__short_read_hold(struct request *r, void (*advance)(struct request *r))
{
    check(r->ordering.phase == ORDER_REPLY_PAGES);
    r->m->stats.timer_waits += r->ordering.attempts == ATTEMPTS_MAX;
    if (!has_free_thread(r->m) || ++r->ordering.attempts > ATTEMPTS_MAX) return advance(r);
    uint64_t shrinks = r->node->pages.shrinks;
    start_probe(r, (struct notice){.request = r, .shrinks = shrinks, .done = on_measured}, advance);
}

enum lowering mount__short_read_claim(const struct mount *m, pid_t thread, uint64_t size)
{
    list_for_each(link, &m->notifier.probes)
    {
        struct size_probe *p = container_of(link, struct size_probe, link);
        if (!thread || p->thread != thread) continue;
        /* If the file has grown back, the repeated READ finds enough data. */
        p->cancelled |= size >= p->kernel_size;
        if (p->cancelled) return LOWERING_CANCELLED;
        p->answered = true;
        p->new_size = size;
        return LOWERING_WANTED;
    }
    return LOWERING_NONE;
}

void mount__short_reads_free(struct mount *m)
{
    list_for_each_safe(link, next, &m->notifier.probes) free(container_of(link, struct size_probe, link));
}
