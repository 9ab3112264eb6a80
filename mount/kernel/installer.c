/* installer.c - see installer.h. */
#include "mount/kernel/installer.h"

#include "mount/caller/thread.h"
#include "mount/state.h"

#define POLL_NS (NS_PER_MS / 2)

/* During a refresh, the thread may not have got its reply yet. */
static bool has_installed(const struct request *r, const struct node *n)
{
    return !n->refreshes && thread__has_installed(r->installer.thread, r->installer.done_at_run_ns);
}

static void poll_installer(struct timer *timer)
{
    struct request *r = timer->arg;
    struct node *n = mount__node_get(r->m, r->attr.ino);
    struct permissions *p = mount__node_permissions(r->m, n);
    uint64_t now = clock_now(r->m->clock);
    /* Another installer has taken the inode's lock, which the thread held until it had installed its reply. */
    bool is_over = p->installer != r->installer.thread;
    if (!is_over && has_installed(r, n)) {
        if (n->attr.ctime == r->installer.ctime) permissions__receipt(p, r->installer.thread); /* no later reply */
        is_over = true;
    }
    if (!is_over && now - r->delay.since < LOANS_PAUSE_NS) return clock_arm(r->m->clock, timer, now + POLL_NS);
    r->m->stats.timer_waits += !is_over;
    r->installer.is_done = is_over;
    r->node = NULL;
    r->shrinks = n->pages.shrinks;
    r->ordering.resume(r);
}

void mount__installer_await(struct request *r, void (*resend)(struct request *r))
{
    const struct permissions *p = mount__node_permissions(r->m, r->node);
    check(p->installer && r->ordering.phase == ORDER_NONE);
    r->installer.thread = p->installer;
    r->installer.ctime = r->node->attr.ctime;
    r->installer.done_at_run_ns = thread__install_mark(p->installer);
    r->ordering.resume = resend;
    r->phase = REQUEST_PARKED;
    r->delay.since = clock_now(r->m->clock);
    r->delay.timer = (struct timer){.fire = poll_installer, .arg = r};
    clock_arm(r->m->clock, &r->delay.timer, r->delay.since + POLL_NS); /* mount__end() disarms it */
}
