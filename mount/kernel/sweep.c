/* sweep.c - see sweep.h. All steps run from one timer, so the lock client is never entered from its own callback. */
#include "mount/kernel/sweep.h"

#include <poll.h>
#include <stdlib.h>

#include "mount/caller/thread.h"
#include "mount/kernel/mappings.h"

#define POLL_NS     (100 * NS_PER_US)
#define QUEUED_MAX  1024U /* requests that can precede a page write in the kernel's queue */
#define BATCH_BYTES ((uint64_t)256 * KIB)
#define BATCHES_MAX 4U /* A batch can wait for a request that needs a notifier thread itself. */

enum sweep_step { STEP_START, STEP_COMPARE, STEP_BATCH, STEP_DROP, STEP_RECEIVE, STEP_WRITE, STEP_RESEND, STEP_END };

/* The argument of a notifier thread. */
struct batch {
    dev_t device;
    uint64_t ino;
    pid_t users[MAPPING_USERS];
};

struct sweep {
    struct list link;
    struct mount *m;
    struct mapping *file; /* NULL after mount__sweep_detach() */
    uint64_t ino;
    struct {
        uint64_t serial; /* of the oldest one, or 0 */
        unsigned scopes;
    } running, queued;    /* demands */
    enum sweep_step step; /* the next one */
    bool calling, notifying;
    struct kv_call call;
    struct batch batch;
    struct fs_attr attr;
    uint64_t mark; /* pages.shrinks for STEP_COMPARE, a number of requests for STEP_RECEIVE, a time for STEP_WRITE */
};

struct held_call {
    struct list link;
    struct kv_call *call;
    uint64_t serial;
};

static struct sweeps *sweeps_of(const struct mount *m) { return &m->locks.mappings->sweeps; }
static struct sweep *sweep_of(struct list *link) { return container_of(link, struct sweep, link); }
static struct held_call *held_call_of(struct list *link) { return container_of(link, struct held_call, link); }

static void wake(struct mount *m) { clock_arm(m->clock, &sweeps_of(m)->timer, 0); }

/* ---- batches. A drop writes each dirty page by itself and waits for it, whereas a close(2) writes large runs in
 * parallel. The mount therefore first closes a copy of a program's descriptor, if it is allowed to take one. ---- */

static bool take_first(int fd) { return true; }

static int run_batch(const void *batch)
{
    const struct batch *b = batch;
    for (unsigned i = 0; i < MAPPING_USERS; i++)
        if (thread__with_copy(b->users[i], b->device, b->ino, take_first)) break;
    return 0;
}

static void on_batch_written(struct mount *m, const struct notice *notice)
{
    container_of(notice->arg, struct sweep, batch)->notifying = false;
    sweeps_of(m)->batches--;
    wake(m);
}

static void begin_batch(struct sweep *s, const struct node *n)
{
    struct mount *m = s->m;
    if (s->file->exposed < BATCH_BYTES || n->pages.size < BATCH_BYTES) return;
    if (m->dead || sweeps_of(m)->batches == BATCHES_MAX || !mount__node_has_writer(m, n, WRITER_UNFENCED)) return;
    s->batch = (struct batch){.device = m->device, .ino = mount__shown_inode(&m->root, s->ino)};
    for (unsigned i = 0; i < MAPPING_USERS; i++) s->batch.users[i] = s->file->users[i].thread;
    s->notifying = true;
    sweeps_of(m)->batches++;
    mount__notify(m, &(struct notice){.ino = s->ino, .run = run_batch, .arg = &s->batch, .done = on_batch_written});
}

/* ---- steps ---- */

static void on_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct sweep *s = call->arg;
    s->calling = false;
    if (s->step == STEP_COMPARE) s->attr = reply->status < 0 ? (struct fs_attr){0} : reply->attr;
    wake(s->m);
}

static struct kv_call *prepare_call(struct sweep *s, enum kv_code code, uint64_t deadline)
{
    s->calling = true;
    s->call = (struct kv_call){.op = {.code = code, .ino = s->ino}, .deadline = deadline, .done = on_reply, .arg = s};
    return &s->call;
}

static void on_refreshed(void *sweep)
{
    struct sweep *s = sweep;
    s->notifying = false;
    wake(s->m);
}

static void on_dropped(struct mount *m, const struct notice *notice)
{
    struct sweep *s = (struct sweep *)notice->arg;
    if (notice->status < 0)
        trace_error(m->trace, "mount: cannot write back the mapping of inode %llu: %s", (unsigned long long)s->ino,
                    err_text(notice->status));
    s->notifying = false;
    s->mark = m->stats.requests;
    wake(m);
}

static void begin_drop(struct sweep *s)
{
    struct mapping *f = s->file;
    f->exposed = 0;
    f->lacks_originals = false;
    if (f->recording && !mount__mapping_shares_writing(s->m, f)) f->recording = ORIGINALS_ENDING;
    originals__begin_drop(&f->originals);
    s->notifying = !s->m->dead;
    if (s->notifying) mount__notify(s->m, &(struct notice){.ino = s->ino, .drop = true, .arg = s, .done = on_dropped});
}

static void end_drop(struct sweep *s)
{
    struct mappings *all = s->m->locks.mappings;
    struct mapping *f = s->file;
    all->original_bytes -= originals__bytes(&f->originals);
    originals__end_drop(&f->originals);
    if (f->recording == ORIGINALS_ENDING) {
        originals__free(&f->originals);
        f->recording = ORIGINALS_OFF;
        f->lacks_originals = f->exposed != 0;
    }
    all->original_bytes += originals__bytes(&f->originals);
    f->crashed = false;
    if (!s->queued.serial) f->lapsed = false;
}

/* Before Linux 6.16, the drop does not wait for a write that the kernel had already queued. */
static bool may_be_queued(const struct sweep *s)
{
    if (s->m->dead || s->m->stats.requests - s->mark > QUEUED_MAX) return false;
    return poll(&(struct pollfd){.fd = fuse_session_fd(s->m->se), .events = POLLIN}, 1, 0) > 0;
}

bool mount__sweep_awaits_writes(const struct mount *m, uint64_t ino, uint64_t time)
{
    list_for_each(link, &m->active)
    {
        const struct request *r = container_of(link, struct request, link);
        if (r->fi.writepage && r->node && r->node->ino == ino && r->timing.started <= time) return true;
    }
    return false;
}

/* Returns false if the step has to be repeated a little later. */
static bool take_step(struct sweep *s)
{
    struct mount *m = s->m;
    struct node *n = mount__node_find(m, s->ino);
    if (!s->file && s->step != STEP_END) s->step = STEP_RESEND;
    switch (s->step) {
    case STEP_START:
        s->running = s->queued;
        s->mark = n->pages.shrinks;
        s->queued.serial = s->queued.scopes = 0;
        s->step = s->running.scopes & SWEEP_STALE ? STEP_COMPARE : STEP_BATCH;
        if (s->step == STEP_COMPARE) mount__call(m, prepare_call(s, KV_GETATTR, mount__deadline(m)));
        break;
    case STEP_COMPARE:
        if (n->check) return false;
        s->step = s->running.scopes & SWEEP_ALL ? STEP_BATCH : STEP_END;
        s->notifying = true;
        mount__order_refresh(m, n, &s->attr, pages__plan_for_lock(&n->pages, &s->attr), s->mark, on_refreshed, s);
        break;
    case STEP_BATCH:
        s->step = STEP_DROP;
        begin_batch(s, n);
        break;
    case STEP_DROP:
        s->step = STEP_RECEIVE;
        begin_drop(s);
        break;
    case STEP_RECEIVE:
        if (may_be_queued(s)) return false;
        s->mark = clock_now(m->clock);
        s->step = STEP_WRITE;
        break;
    case STEP_WRITE:
        if (mount__sweep_awaits_writes(m, s->ino, s->mark)) return false;
        end_drop(s);
        s->step = STEP_RESEND;
        break;
    case STEP_RESEND:
        s->step = STEP_END;
        kept_flush(m->kept, prepare_call(s, 0, 0));
        break;
    case STEP_END:
        if (s->file) mount__mapping_note_refresh(m, s->file);
        s->running.serial = 0;
        if (!s->file) s->queued.serial = 0;
        s->step = STEP_START;
        break;
    }
    return true;
}

static bool has_work(const struct sweep *s) { return s->running.serial || s->queued.serial; }

static void free_sweep(struct sweep *s)
{
    if (s->calling) mount__call_cancel(s->m, &s->call);
    if (s->file) s->file->sweep = NULL;
    list_remove(&s->link);
    free(s);
}

/* ---- what waits ---- */

/* A crash has lost the record of which locks protect a mapping. */
static bool must_wait(const struct mount *m, uint64_t ino, uint64_t serial)
{
    list_for_each(l, &sweeps_of(m)->due)
    {
        const struct sweep *s = sweep_of(l);
        const uint64_t oldest = s->running.serial ? s->running.serial : s->queued.serial;
        const bool concerns = s->file ? s->file->crashed || mapping_is_guarded_by(s->file, ino) : s->ino == ino;
        if (concerns && has_work(s) && oldest <= serial) return true;
    }
    return false;
}

/* r->off is the request's serial number. */
void mount__sweeps_await(struct request *r)
{
    struct sweeps *all = sweeps_of(r->m);
    r->off = all->serial;
    if (must_wait(r->m, r->node->ino, r->off)) return mount__park(r, &all->requests);
    r->finish(r, &(struct kv_reply){0});
}

void mount__sweeps_send(struct mount *m, struct kv_call *call)
{
    struct sweeps *all = sweeps_of(m);
    if (!must_wait(m, call->op.ino, all->serial)) return mount__call(m, call);
    struct held_call *held = xmalloc(sizeof *held);
    *held = (struct held_call){.call = call, .serial = all->serial};
    list_push_back(&all->calls, &held->link);
}

static struct kv_call *let_go(struct held_call *held)
{
    struct kv_call *call = held->call;
    list_remove(&held->link);
    free(held);
    return call;
}

void mount__sweeps_cancel_call(void *mount, struct kv_call *call)
{
    list_for_each(l, &sweeps_of(mount)->calls)
    {
        if (held_call_of(l)->call == call)
            return call->done(let_go(held_call_of(l)), &(struct kv_reply){.status = -EINTR});
    }
    mount__call_cancel(mount, call);
}

/* Returns false if nothing can continue. What continues may change the lists. */
static bool resume_one(struct mount *m)
{
    list_for_each(l, &sweeps_of(m)->calls)
    {
        if (must_wait(m, held_call_of(l)->call->op.ino, held_call_of(l)->serial)) continue;
        mount__call(m, let_go(held_call_of(l)));
        return true;
    }
    list_for_each(l, &sweeps_of(m)->requests)
    {
        struct request *r = container_of(l, struct request, parked);
        if (must_wait(m, r->node->ino, r->off)) continue;
        list_remove(l);
        r->finish(r, &(struct kv_reply){0});
        return true;
    }
    return false;
}

/* ---- the timer and the lifetime ---- */

static void on_timer(struct timer *timer)
{
    struct mount *m = timer->arg;
    bool polls = false;
    list_for_each_safe(l, next, &sweeps_of(m)->due)
    {
        struct sweep *s = sweep_of(l);
        bool advances = true;
        while (advances && has_work(s) && !s->calling && !s->notifying) advances = take_step(s);
        polls |= !advances;
        if (!has_work(s)) free_sweep(s);
    }
    if (polls) clock_arm(m->clock, timer, clock_now(m->clock) + POLL_NS);
    while (resume_one(m)) continue;
}

void mount__sweep(struct mount *m, struct mapping *f, enum sweep_scope scope)
{
    struct sweeps *all = sweeps_of(m);
    if (!f->sweep) {
        f->sweep = xmalloc(sizeof *f->sweep);
        *f->sweep = (struct sweep){.m = m, .file = f, .ino = f->ino};
        list_push_back(&all->due, &f->sweep->link);
    }
    if (!f->sweep->queued.serial) f->sweep->queued.serial = ++all->serial;
    f->sweep->queued.scopes |= scope;
    wake(m);
}

void mount__sweep_detach(struct mount *m, struct mapping *f)
{
    if (!f->sweep) return;
    f->sweep->file = NULL;
    f->sweep = NULL;
    wake(m);
}

bool mount__sweeps_are_idle(const struct mount *m) { return list_empty(&sweeps_of(m)->due); }

void mount__sweeps_init(struct mount *m)
{
    struct sweeps *all = sweeps_of(m);
    *all = (struct sweeps){.timer = {.fire = on_timer, .arg = m}};
    list_init(&all->due);
    list_init(&all->requests);
    list_init(&all->calls);
}

void mount__sweeps_free(struct mount *m)
{
    struct sweeps *all = sweeps_of(m);
    check(list_empty(&all->requests) && list_empty(&all->calls));
    list_for_each_safe(l, next, &all->due) free_sweep(sweep_of(l));
    clock_disarm(m->clock, &all->timer);
}
