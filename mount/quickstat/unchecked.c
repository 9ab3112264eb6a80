/* unchecked.c - lists the threads that the kernel may have admitted to the root by its last known permissions. A thread
 * stays listed until it obtains the real ones, or until its system call must have ended. */
#include <stdlib.h>

#include "mount/proc_status.h"
#include "mount/quickstat/state.h"

#define POLL_NS    NS_PER_S
#define IDLE_POLLS 3u /* A single poll can miss a request that the mount has not read yet. */

struct unchecked_thread *quickstat__find_unchecked(const struct mount *m, pid_t thread)
{
    list_for_each(link, &m->quickstat->unchecked)
    {
        struct unchecked_thread *t = container_of(link, struct unchecked_thread, link);
        if (t->id == thread) return t;
    }
    return NULL;
}

bool mount__unchecked_exist(const struct mount *m, uint64_t id)
{
    return id == quickstat__root(m) && !list_empty(&m->quickstat->unchecked);
}

bool mount__caller_is_unchecked(fuse_req_t req, uint64_t id)
{
    const struct mount *m = fuse_req_userdata(req);
    return id == quickstat__root(m) && quickstat__find_unchecked(m, fuse_req_ctx(req)->pid);
}

static void forget(struct unchecked_thread *t)
{
    list_remove(&t->link);
    free(t);
}

void mount__unchecked_clear(const struct request *r)
{
    if (mount__caller_is_unchecked(r->req, r->call.op.ino))
        forget(quickstat__find_unchecked(r->m, fuse_req_ctx(r->req)->pid));
}

/* A thread that waits for the root's lock or for the lookup of another thread has no request. */
static bool may_be_at_root(const struct mount *m, pid_t thread)
{
    struct proc_status status;
    list_for_each(link, &m->active)
    {
        const struct request *r = container_of(link, struct request, link);
        if (fuse_req_ctx(r->req)->pid == thread && r->call.op.ino == quickstat__root(m)) return true;
    }
    return proc_status(thread, &status) && status.state == 'D';
}

static void poll_threads(struct timer *timer)
{
    struct mount *m = timer->arg;
    list_for_each_safe(link, next, &m->quickstat->unchecked)
    {
        struct unchecked_thread *t = container_of(link, struct unchecked_thread, link);
        t->idle_polls = may_be_at_root(m, t->id) ? 0 : t->idle_polls + 1;
        if (t->idle_polls > IDLE_POLLS) forget(t);
    }
    if (!list_empty(&m->quickstat->unchecked)) clock_arm(m->clock, timer, clock_now(m->clock) + POLL_NS);
}

struct unchecked_thread *quickstat__mark_unchecked(struct mount *m, pid_t thread)
{
    struct quickstat *q = m->quickstat;
    struct unchecked_thread *t = quickstat__find_unchecked(m, thread);
    check(thread != 0);
    if (list_empty(&q->unchecked)) {
        q->unchecked_poll.fire = poll_threads;
        q->unchecked_poll.arg = m;
        clock_arm(m->clock, &q->unchecked_poll, clock_now(m->clock) + POLL_NS);
    }
    if (!t) {
        t = xcalloc(1, sizeof *t);
        t->id = thread;
        list_push_back(&q->unchecked, &t->link);
    }
    t->idle_polls = 0;
    return t;
}
