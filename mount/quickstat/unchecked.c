/* unchecked.c - lists the threads that the kernel may have admitted to a directory by its last known permissions. A
 * thread stays listed until it obtains the real ones, or until its system call must have ended. */
#include <stdlib.h>

#include "mount/caller/thread.h"
#include "mount/quickstat/state.h"

#define POLL_NS    NS_PER_S
#define IDLE_POLLS 3u /* A single poll can miss a request that the mount has not read yet. */

struct unchecked_thread *quickstat__find_unchecked(fuse_req_t req, uint64_t id)
{
    const struct mount *m = fuse_req_userdata(req);
    list_for_each(link, &m->quickstat->unchecked)
    {
        struct unchecked_thread *t = container_of(link, struct unchecked_thread, link);
        if (t->id == fuse_req_ctx(req)->pid && t->dir == quickstat__dir_of(m, id)) return t;
    }
    return NULL;
}

bool mount__unchecked_exist(const struct mount *m, uint64_t id)
{
    list_for_each(link, &m->quickstat->unchecked)
    {
        if (container_of(link, struct unchecked_thread, link)->dir == quickstat__dir_of(m, id)) return true;
    }
    return false;
}

bool mount__caller_is_unchecked(fuse_req_t req, uint64_t id) { return quickstat__find_unchecked(req, id); }

static void forget(struct unchecked_thread *t)
{
    list_remove(&t->link);
    free(t);
}

void mount__unchecked_clear(const struct request *r)
{
    struct unchecked_thread *t = quickstat__find_unchecked(r->req, r->call.op.ino);
    if (t) forget(t);
}

int quickstat__take_refusal(fuse_req_t req, uint64_t id)
{
    struct unchecked_thread *t = quickstat__find_unchecked(req, id);
    int refusal = t ? t->refusal : 0;
    if (refusal) forget(t);
    return refusal;
}

/* A thread that waits for the directory's lock or for the lookup of another thread has no request. */
static bool may_be_at_dir(const struct mount *m, const struct unchecked_thread *t)
{
    list_for_each(link, &m->active)
    {
        const struct request *r = container_of(link, struct request, link);
        if (fuse_req_ctx(r->req)->pid == t->id && quickstat__dir_of(m, r->call.op.ino) == t->dir) return true;
    }
    return thread__state(t->id) == THREAD_BLOCKED;
}

static void poll_threads(struct timer *timer)
{
    struct mount *m = timer->arg;
    list_for_each_safe(link, next, &m->quickstat->unchecked)
    {
        struct unchecked_thread *t = container_of(link, struct unchecked_thread, link);
        t->idle_polls = may_be_at_dir(m, t) ? 0 : t->idle_polls + 1;
        if (t->idle_polls > IDLE_POLLS) forget(t);
    }
    if (!list_empty(&m->quickstat->unchecked)) clock_arm(m->clock, timer, clock_now(m->clock) + POLL_NS);
}

struct unchecked_thread *quickstat__mark_unchecked(fuse_req_t req, uint64_t id)
{
    struct mount *m = fuse_req_userdata(req);
    pid_t thread = fuse_req_ctx(req)->pid;
    struct quickstat *q = m->quickstat;
    struct unchecked_thread *t = quickstat__find_unchecked(req, id);
    check(thread != 0);
    if (list_empty(&q->unchecked)) {
        q->unchecked_poll.fire = poll_threads;
        q->unchecked_poll.arg = m;
        clock_arm(m->clock, &q->unchecked_poll, clock_now(m->clock) + POLL_NS);
    }
    if (!t) {
        t = xcalloc(1, sizeof *t);
        t->id = thread;
        t->dir = quickstat__dir_of(m, id);
        list_push_back(&q->unchecked, &t->link);
    }
    t->idle_polls = 0;
    return t;
}
