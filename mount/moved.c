/* moved.c - delays the lookup of a directory that another mount has moved to a different parent.
 *
 * The kernel keeps one entry per directory. To move it during a lookup, the kernel tries to take the mount's rename
 * lock and the old parent's lock. If either is held, even by the caller's own rename(2), the lookup fails with ESTALE
 * and the system call is repeated once. The mount therefore drops the old entry and waits for FORGET before it replies.
 *
 * The wait is bounded for two reasons. The kernel does not forget a directory that is in use. The notification also
 * needs the old parent's lock, which the caller may hold; in that case the repeated call waits for the notification. */
#include "mount/state.h"

#define POLL_NS (NS_PER_MS / 2)
#define WAIT_NS (100 * NS_PER_MS)

static bool is_misplaced(const struct request *r)
{
    const struct node *n = mount__node_find(r->m, r->attr.ino);
    return n && n->lookups && n->parent && n->parent != r->call.op.ino;
}

/* Never 0, which marks a free slot. Callers in other PID namespaces share one id. */
static pid_t caller_id(const struct request *r)
{
    pid_t pid = fuse_req_ctx(r->req)->pid;
    return pid ? pid : -1;
}

static pid_t *slot_of(struct mount *m, pid_t caller)
{
    for (size_t i = 0; i < MOVED_NOTICES_MAX; i++)
        if (m->moved_callers[i] == caller) return &m->moved_callers[i];
    return NULL;
}

static void on_dropped(struct mount *m, const struct notice *notice) { *slot_of(m, notice->caller) = 0; }

static void drop_old_entry(const struct request *r)
{
    struct notice notice = {.caller = caller_id(r), .done = on_dropped};
    pid_t *slot = slot_of(r->m, 0);
    if (slot && mount__dentry_drop(r->m, r->attr.ino, &notice)) *slot = notice.caller;
}

static bool is_dropping(const struct request *r) { return slot_of(r->m, caller_id(r)) != NULL; }

/* Replies without recording the new parent, so that the next lookup of the directory waits. */
static void reply_unrecorded(struct request *r)
{
    mount__dentry_set(&r->m->nodes.dentries, buf_slice(&r->dentry[0]), 0);
    buf_clear(&r->dentry[0]);
    mount__reply_entry(r, &r->attr);
}

static void poll_kernel(struct timer *timer)
{
    struct request *r = timer->arg;
    uint64_t now = clock_now(r->m->clock);
    bool misplaced = is_misplaced(r), dropping = is_dropping(r), expired = now >= r->delay.since + WAIT_NS;
    if (expired && misplaced && dropping) return reply_unrecorded(r);
    if (expired || (!misplaced && !dropping)) return mount__reply_entry(r, &r->attr);
    if (misplaced && now >= mount__node_find(r->m, r->attr.ino)->keep_until) drop_old_entry(r);
    clock_arm(r->m->clock, timer, now + POLL_NS); /* mount__end() disarms it */
}

/* The kernel discards a reply that contradicts its entry, drops that entry and asks again. After RENAME_EXCHANGE, users
 * of the other name do the same. They get time for that, because an entry that a notification drops while a file below
 * it is open stays in memory after the close. */
static void reply_replaced(struct request *r)
{
    mount__node_find(r->m, r->attr.ino)->keep_until = clock_now(r->m->clock) + WAIT_NS / 2;
    reply_unrecorded(r);
}

void mount__moved_reply(struct request *r, const struct fs_attr *attr)
{
    r->attr = *attr;
    if (!is_misplaced(r) && !is_dropping(r)) return mount__reply_entry(r, attr);
    if (is_misplaced(r) && mount__dentry_get(&r->m->nodes.dentries, buf_slice(&r->dentry[0]))) return reply_replaced(r);
    r->phase = REQUEST_PARKED;
    r->delay.since = clock_now(r->m->clock);
    r->delay.timer = (struct timer){.fire = poll_kernel, .arg = r};
    poll_kernel(&r->delay.timer);
}
