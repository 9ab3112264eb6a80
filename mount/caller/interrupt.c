/* interrupt.c - decides what happens to a request whose caller has received a signal.
 *
 * Programs repeat a call that fails with EINTR, so a caller that survives gets EINTR only if the operation can never
 * take effect. It gets EINTR only after a grace period, so that a leader election fails no call. A caller that the
 * signal kills is released at once.
 *
 * Other programs take EINTR for an absent file, or for the end of one: a mirror whose os.walk() or `while read` is
 * interrupted deletes its copies. A hard mount therefore gives it only after Ctrl-C. The users of a soft mount expect
 * calls to fail, so SIGALRM, SIGHUP and SIGTERM interrupt there.
 *
 * The kernel sends one INTERRUPT per request, even if SIGKILL follows later. Interrupted requests are therefore polled
 * until they end. */
#include "mount/caller/interrupt.h"

#include "mount/caller/signals.h"
#include "mount/caller/system_call.h"
#include "mount/state.h"

#define FIRST_POLL_NS (2 * NS_PER_MS) /* most requests end sooner, which saves reading /proc */
#define POLL_NS       (100 * NS_PER_MS)
#define PAGES_POLL_NS (250 * NS_PER_MS)
#define GRACE_NS      (2 * NS_PER_S)

static void warn_of_hidden_callers(const struct mount *m)
{
    static bool has_warned;
    if (has_warned) return;
    has_warned = true;
    trace_warn(m->trace, "mount: cannot see a caller in /proc. Any signal can make its waiting call fail with EINTR, "
                         "and SIGKILL cannot end its waiting write. Mount as root in the callers' PID namespace or a "
                         "parent of it");
}

static bool interrupts(const struct request *r, enum signal_effect effect)
{
    if (effect == SIGNAL_ROUTINE) return r->m->soft_timeout_ms != 0;
    return effect == SIGNAL_INTERRUPT || effect == SIGNAL_UNKNOWN;
}

static void poll_caller(struct timer *timer)
{
    struct request *r = timer->arg;
    uint64_t now = clock_now(r->m->clock);
    clock_arm(r->m->clock, timer, now + POLL_NS); /* mount__end() disarms it */
    void (*hook)(struct request *) = r->interrupted;
    r->interrupted = NULL;
    if (hook) return hook(r);
    enum signal_effect effect = mount__signal_pending(fuse_req_ctx(r->req)->pid);
    if (effect == SIGNAL_FATAL) return mount__cancel(r);
    if (effect == SIGNAL_UNKNOWN) warn_of_hidden_callers(r->m);
    if (interrupts(r, effect) && now >= r->interrupt.since + GRACE_NS) mount__withdraw(r);
}

static void on_interrupt(fuse_req_t req, void *request)
{
    struct request *r = request;
    r->interrupt.since = clock_now(r->m->clock);
    clock_arm(r->m->clock, &r->interrupt.timer, r->interrupt.since + FIRST_POLL_NS);
}

/* Warns before the first signal. The kernel gives the id 0 to a caller outside the mount's PID namespace, and to some
 * of its own requests, but those are never lookups. */
static void check_visibility(const struct request *r)
{
    static bool has_checked_proc;
    if (r->call.op.code != KV_LOOKUP) return;
    if (!fuse_req_ctx(r->req)->pid || (!has_checked_proc && !proc_is_own())) warn_of_hidden_callers(r->m);
    has_checked_proc = true;
}

void mount__interrupt_watch(struct request *r)
{
    check_visibility(r);
    r->interrupt.timer = (struct timer){.fire = poll_caller, .arg = r};
    fuse_req_interrupt_func(r->req, on_interrupt, r);
}

/* ---- read(2) through the kernel's pages ----
 *
 * The kernel first reads the pages ahead, with requests for which it sends no INTERRUPT, and lets only a fatal signal
 * end the wait. If such a request fails, each waiter asks for its page again with an ordinary request. Failing it is
 * therefore harmless, and needs no grace period. */

static bool is_reading(pid_t thread)
{
    struct system_call call;
    return system_call__read(thread, &call) == 0 && system_call__reads(&call);
}

/* A request counts as read-ahead if no INTERRUPT has followed the signal that the previous poll has found. */
static void poll_page_reader(struct timer *timer)
{
    struct request *r = timer->arg;
    const pid_t thread = fuse_req_ctx(r->req)->pid;
    const bool had_signal = !r->must_complete;
    r->must_complete = r->phase != REQUEST_CALL || !interrupts(r, mount__signal_pending(thread)) || !is_reading(thread);
    if (fuse_req_interrupted(r->req)) return poll_caller(timer);
    clock_arm(r->m->clock, timer, clock_now(r->m->clock) + PAGES_POLL_NS);
    if (had_signal) mount__withdraw(r);
}

void mount__interrupt_watch_pages(struct request *r)
{
    r->interrupt.timer.fire = poll_page_reader;
    clock_arm(r->m->clock, &r->interrupt.timer, clock_now(r->m->clock) + PAGES_POLL_NS);
}
