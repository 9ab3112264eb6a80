/* creations.c - see creations.h. */
#include "mount/inotify/creations.h"

#include <poll.h>
#include <stdlib.h>

#include "mount/caller/thread.h"
#include "mount/state.h"

#define POLL_NS      NS_PER_MS
#define POLLS_MAX    50U   /* A thread that runs for so long has probably left its system call. */
#define STALLS_MAX   5000U /* polls that do not count, because the thread has not run */
#define CREATORS_MAX 64U

/* A thread whose last reply has denied or created a name. */
struct creator {
    pid_t thread;
    uint64_t name_hash;
    uint64_t run_time; /* at the previous poll */
};

struct creations {
    struct mount *m;
    void (*ready)(void *arg);
    void *arg;
    struct creator creators[CREATORS_MAX];
    unsigned next, polls, stalls;
    struct buf name; /* as a key of dentry.c */
    pid_t helper;    /* 0 unless creations are suspended */
    struct list waiters;
    struct timer timer;
};

static uint64_t hash_of(const struct buf *name) { return hash64(0, name->p, name->n); }

static void poll_later(struct creations *c) { clock_arm(c->m->clock, &c->timer, clock_now(c->m->clock) + POLL_NS); }

static bool has_request(const struct creations *c)
{
    list_for_each(l, &c->m->active)
    {
        const struct request *r = container_of(l, struct request, link);
        if (kv_is_change(r->call.op.code) && slice_eq(buf_slice(&r->dentry[0]), buf_slice(&c->name))) return true;
    }
    return false;
}

static void count_poll(struct creations *c, bool stalled) { c->polls += !stalled || ++c->stalls > STALLS_MAX; }

/* A sleeping thread may have queued its CREATE, so the device is examined after the thread. */
static bool has_finished(const struct creations *c, enum thread_state state)
{
    struct pollfd device = {.fd = fuse_session_fd(c->m->se), .events = POLLIN};
    return state == THREAD_IDLE && poll(&device, 1, 0) == 0;
}

static bool has_run(struct creator *t)
{
    uint64_t before = t->run_time;
    t->run_time = thread__run_time(t->thread);
    return !before || before != t->run_time;
}

static bool has_creator(struct creations *c)
{
    uint64_t hash = hash_of(&c->name);
    bool found = false, stalled = false;
    for (struct creator *t = c->creators; t < c->creators + CREATORS_MAX; t++) {
        if (!t->thread || t->name_hash != hash) continue;
        enum thread_state state = thread__state(t->thread);
        if (c->polls >= POLLS_MAX || has_finished(c, state)) {
            t->thread = 0;
            continue;
        }
        stalled |= state == THREAD_RUNNABLE && !has_run(t);
        found = true;
    }
    if (found) count_poll(c, stalled);
    return found;
}

bool creations__suspend(struct creations *c, const struct replay_target *target, pid_t helper)
{
    check(!c->helper);
    buf_clear(&c->name);
    put_u64(&c->name, target->dir);
    put_bytes(&c->name, target->name);
    if (has_request(c) || has_creator(c)) {
        poll_later(c);
        return false;
    }
    c->helper = helper;
    c->polls = c->stalls = 0;
    return true;
}

void creations__resume(struct creations *c)
{
    c->helper = 0;
    c->polls = c->stalls = 0;
    clock_disarm(c->m->clock, &c->timer);
    for (struct list *l; (l = list_pop_front(&c->waiters));) mount__send(container_of(l, struct request, parked));
}

struct list *creations__note_reply(struct creations *c, const struct request *r, int status)
{
    pid_t thread = fuse_req_ctx(r->req)->pid;
    bool denies = r->call.op.code == KV_LOOKUP && status == -ENOENT;
    struct creator *slot = c->creators;
    while (slot < c->creators + CREATORS_MAX && slot->thread != thread) slot++;
    if (slot < c->creators + CREATORS_MAX) slot->name_hash = 0;
    if (!r->dentry[0].n || !(denies || kv_is_change(r->call.op.code))) return NULL;
    if (denies && c->helper && slice_eq(buf_slice(&r->dentry[0]), buf_slice(&c->name))) {
        poll_later(c);
        return &c->waiters;
    }
    if (slot == c->creators + CREATORS_MAX) slot = &c->creators[c->next++ % CREATORS_MAX];
    *slot = (struct creator){.thread = thread, .name_hash = hash_of(&r->dentry[0])};
    return NULL;
}

static void on_timer(struct timer *timer)
{
    struct creations *c = timer->arg;
    if (!c->helper) return c->ready(c->arg);
    enum thread_state state = thread__state(c->helper);
    count_poll(c, state == THREAD_RUNNABLE);
    list_for_each(link, &c->waiters) c->m->stats.timer_waits += c->polls >= POLLS_MAX;
    if (state == THREAD_BLOCKED || c->polls >= POLLS_MAX) return creations__resume(c);
    poll_later(c);
}

struct creations *creations__new(struct mount *m, void (*ready)(void *arg), void *arg)
{
    struct creations *c = xmalloc(sizeof *c);
    *c = (struct creations){.m = m, .ready = ready, .arg = arg, .timer = {.fire = on_timer, .arg = c}};
    list_init(&c->waiters);
    return c;
}

void creations__free(struct creations *c)
{
    buf_free(&c->name);
    free(c);
}
