/* gate.c - models the kernel's permission checks, the locks of directories and the expiry of names (cache/loans.h).
 *
 * Only the runs that walk paths without faults use it. No call of such a run may wait until a lent name or
 * a recall times out. */
#include "sim/mounts/world.h"

#define POLL_NS           (NS_PER_MS / 2)
#define LOOKUP_NS         (4 * NS_PER_MS) /* A change looks its names up between taking the lock and checking permissions. */
#define RECALL_TIMEOUT_MS 2700u           /* the shortest one, for a silent mount */

static bool is_modelled(const struct actor *a) { return sim__is_walked(a->world) && !a->world->faults; }

static bool is_locked(const struct actor *a, uint64_t dir)
{
    for (const struct thread *t = a->threads; t < a->threads + a->world->nthreads; t++)
        if (t->gate.locked == dir) return true;
    return false;
}

static void call_back(struct actor *a, struct timer *timer, uint64_t delay_ns)
{
    clock_arm(sim__clock_of(a), timer, clock_now(sim__clock_of(a)) + delay_ns);
}

/* ---- expiry ---- */

/* The lock is fair, so no later change overtakes an expiry. */
static bool is_expiring(const struct actor *a, uint64_t dir)
{
    for (const struct kernel_expiry *expiry = a->expiries; expiry < a->expiries + EXPIRIES_MAX; expiry++)
        if (expiry->ticket && expiry->dir == dir) return true;
    return false;
}

static void run_expiry(struct timer *timer)
{
    struct actor *a = timer->arg;
    struct kernel_expiry *expiry = container_of(timer, struct kernel_expiry, timer);
    if (is_locked(a, expiry->dir)) return call_back(a, timer, POLL_NS);
    for (struct kernel_name *name = a->names; name < a->names + LOANS_MAX; name++)
        if (name->at.dir == expiry->dir && expiry->slots[name - a->names]) name->until = 0;
    const uint64_t ticket = expiry->ticket;
    expiry->ticket = 0;
    loans_expired(cache_loans(a->cache), expiry->dir, ticket);
    a->world->sums->expiries++;
}

bool sim__expire(void *actor, uint64_t dir, struct slice names, uint64_t ticket)
{
    struct actor *a = actor;
    struct kernel_expiry *expiry = a->expiries;
    while (expiry < a->expiries + EXPIRIES_MAX && expiry->ticket) expiry++;
    if (!is_modelled(a) || expiry == a->expiries + EXPIRIES_MAX) return false;
    *expiry = (struct kernel_expiry){.dir = dir, .ticket = ticket, .timer = {.fire = run_expiry, .arg = a}};
    for (const char *name = (const char *)names.p; name < (const char *)names.p + names.n; name += strlen(name) + 1)
        expiry->slots[sim__name_slot((struct loans_name){dir, slice_str(name)})] = true;
    call_back(a, &expiry->timer, 1);
    return true;
}

/* ---- permission checks ---- */

static void begin_check(struct thread *t, uint64_t delay_ns)
{
    t->gate.wait = (struct loans_wait){.has_looked_up = t->gate.locked, .holds_no_lock = !t->gate.locked};
    call_back(t->actor, &t->gate.timer, delay_ns);
}

static bool passes_check(struct thread *t)
{
    struct actor *a = t->actor;
    struct loans *loans = cache_loans(a->cache);
    if (!t->gate.wait.since) t->gate.wait.since = loans_now(loans);
    const enum loans_verdict verdict = loans_attempt(loans, t->gate.dir, &t->gate.wait);
    if (verdict == LOANS_TIMED_OUT)
        sim_fail(a->world->cluster, "only a timer has released a call of mount %u in directory %llu, after %llu us",
                 a->life, (unsigned long long)t->gate.dir,
                 (unsigned long long)((loans_now(loans) - t->gate.wait.since) / NS_PER_US));
    a->world->sums->stale_under_lock += t->gate.locked && loans_timeout_at(loans, t->gate.dir, t->gate.wait.since);
    return verdict != LOANS_HELD;
}

static void step(struct timer *timer)
{
    struct thread *t = timer->arg;
    struct actor *a = t->actor;
    if (!t->gate.has_walked && !passes_check(t)) return call_back(a, timer, POLL_NS);
    t->gate.has_walked = true;
    if (t->call.op.code == KV_LOOKUP) return t->gate.resume(t);
    if (t->gate.locked) return passes_check(t) ? t->gate.resume(t) : call_back(a, timer, POLL_NS);
    if (is_locked(a, t->gate.dir) || is_expiring(a, t->gate.dir)) return call_back(a, timer, POLL_NS);
    t->gate.locked = t->gate.dir;
    begin_check(t, 1 + prng_below(&a->world->rng, LOOKUP_NS));
}

void sim__enter_directory(struct thread *t, uint64_t dir, void (*resume)(struct thread *t))
{
    if (!dir || !is_modelled(t->actor) || !t->actor->config.bytes) return resume(t);
    t->gate = (struct kernel_gate){.dir = dir, .resume = resume, .timer = {.fire = step, .arg = t}};
    begin_check(t, 1);
}

void sim__check_duration(const struct actor *a, const struct event *call)
{
    if (is_modelled(a) && call->returned_ms - call->invoked_ms >= RECALL_TIMEOUT_MS)
        sim__reject(a->world, call, "a call without faults took as long as the timeout of a recall");
}
