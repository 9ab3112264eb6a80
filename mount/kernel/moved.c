/* moved.c - answers the lookup of a directory that another mount has moved to a different parent.
 *
 * The kernel keeps one entry per directory. To move it during a lookup, the kernel tries to take the mount's rename
 * lock and the old parent's lock. If either is held, even by the caller's own rename(2), the lookup fails with ESTALE
 * and the system call is repeated once. The mount prevents a second failure in three steps:
 *
 * 1. It drops the old entry and waits for FORGET. The wait is bounded, because the kernel does not forget a directory
 *    that is in use, and because the notification needs the old parent's lock, which the caller may hold.
 * 2. It lets the kernel try to move the entry, so that working directories follow the move. The kernel does not report
 *    the outcome. A request for the directory shows success, and a second lookup of the name shows failure.
 * 3. After a failure, it replies with an alias (alias.c), for which the kernel has no entry to move. */
#include "mount/state.h"

#define POLL_NS    (NS_PER_MS / 2)
#define WAIT_NS    (100 * NS_PER_MS)
#define ATTEMPT_NS (2 * NS_PER_S) /* the longest that a caller is assumed to be in the same system call */

static uint64_t parent_of(const struct request *r) { return r->call.op.ino; }

static uint64_t name_hash(const struct request *r) { return hash64(0, r->dentry[0].p, r->dentry[0].n); }

static bool is_misplaced(const struct request *r)
{
    const struct node *n = mount__node_find(r->m, r->attr.ino);
    return n && n->lookups && n->parent && n->parent != parent_of(r);
}

/* Never 0, which marks a free slot. Callers in other PID namespaces share one id. */
static pid_t caller_id(const struct request *r)
{
    pid_t pid = fuse_req_ctx(r->req)->pid;
    return pid ? pid : -1;
}

/* ---- dropping the old entry ---- */

static pid_t *slot_of(struct mount *m, pid_t caller)
{
    for (size_t i = 0; i < MOVED_NOTICES_MAX; i++)
        if (m->moved.dropping[i] == caller) return &m->moved.dropping[i];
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

/* ---- attempts to move the entry ---- */

/* Returns the caller's attempt, or a free slot if `caller` is 0. */
static struct move_attempt *attempt_by(struct mount *m, pid_t caller)
{
    for (struct move_attempt *a = m->moved.attempts; a < m->moved.attempts + MOVE_ATTEMPTS_MAX; a++) {
        if (a->caller && clock_now(m->clock) >= a->since + ATTEMPT_NS) *a = (struct move_attempt){0};
        if (a->caller == caller) return a;
    }
    return NULL;
}

/* Returns the attempt to move this directory whose outcome is not known yet. There is at most one. */
static struct move_attempt *attempt_on(struct mount *m, uint64_t id)
{
    for (struct move_attempt *a = m->moved.attempts; a < m->moved.attempts + MOVE_ATTEMPTS_MAX; a++)
        if (a->id == id) return a;
    return NULL;
}

static bool may_resolve_path(enum kv_code code)
{
    return code == KV_LOOKUP || code == KV_GETATTR || code == KV_GETXATTR || code == KV_READLINK;
}

void mount__moved_note_use(const struct request *r)
{
    struct move_attempt *a = attempt_by(r->m, caller_id(r));
    if (!a) return;
    struct node *n = a->id == r->call.op.ino ? mount__node_find(r->m, a->id) : NULL;
    bool succeeded = n && n->parent == PARENT_UNKNOWN;
    if (succeeded) n->parent = a->parent;
    if (succeeded || !may_resolve_path(r->call.op.code)) *a = (struct move_attempt){0};
}

static void note_failure(const struct request *r)
{
    struct dentries *d = &r->m->nodes.dentries;
    struct move_attempt *a = attempt_by(r->m, caller_id(r));
    if (!a || !a->id || a->name_hash != name_hash(r)) return;
    if (mount__dentry_get(d, buf_slice(&r->dentry[0])) == a->id) mount__dentry_set(d, buf_slice(&r->dentry[0]), 0);
    a->id = 0;
}

/* ---- replies ---- */

static void reply(struct request *r)
{
    mount__node_get(r->m, r->attr.ino)->replied = clock_now(r->m->clock);
    mount__reply_entry(r, &r->attr);
}

static void reply_with_alias(struct request *r)
{
    r->attr.ino = mount__alias_unused(r->m, r->attr.ino);
    reply(r);
}

static void reply_with_attempt(struct request *r, struct move_attempt *slot, uint64_t now)
{
    struct node *n = mount__node_find(r->m, r->attr.ino);
    struct move_attempt *earlier = attempt_on(r->m, n->ino);
    if (earlier) earlier->id = 0;
    *slot = (struct move_attempt){caller_id(r), n->ino, parent_of(r), name_hash(r), now};
    reply(r);
    n->parent = PARENT_UNKNOWN;
    n->keep_until = now + WAIT_NS / 2;
}

/* Returns false if the request should wait for the outcome of another caller's attempt. No attempt closely follows
 * another reply for the directory, because the kernel could process the two in either order. */
static bool reply_in_use(struct request *r, uint64_t now)
{
    struct move_attempt *slot = attempt_by(r->m, caller_id(r)) ? NULL : attempt_by(r->m, 0);
    bool quiet = now >= mount__node_find(r->m, r->attr.ino)->replied + WAIT_NS;
    if (slot && !quiet && attempt_on(r->m, r->attr.ino) && now < r->delay.since + 2 * WAIT_NS) return false;
    if (slot && quiet) {
        reply_with_attempt(r, slot, now);
    } else {
        reply_with_alias(r);
    }
    return true;
}

static void poll_kernel(struct timer *timer)
{
    struct request *r = timer->arg;
    uint64_t now = clock_now(r->m->clock);
    r->attr.ino = mount__alias_under(r->m, r->attr.ino, parent_of(r));
    bool misplaced = is_misplaced(r), expired = now >= r->delay.since + WAIT_NS;
    if (!misplaced && (expired || !is_dropping(r))) return reply(r);
    if (expired && reply_in_use(r, now)) return;
    if (misplaced && !expired && now >= mount__node_find(r->m, r->attr.ino)->keep_until) drop_old_entry(r);
    clock_arm(r->m->clock, timer, now + POLL_NS); /* mount__end() disarms it */
}

/* The kernel discards a reply that contradicts its entry, drops that entry and asks again. After RENAME_EXCHANGE, users
 * of the other name do the same. They get time for that, because an entry that a notification drops while a file below
 * it is open stays in memory after the close. The alias is for a kernel that has dropped the entry already. */
static void reply_replaced(struct request *r)
{
    mount__node_find(r->m, r->attr.ino)->keep_until = clock_now(r->m->clock) + WAIT_NS / 2;
    mount__dentry_set(&r->m->nodes.dentries, buf_slice(&r->dentry[0]), 0);
    buf_clear(&r->dentry[0]);
    reply_with_alias(r);
}

void mount__moved_reply(struct request *r, const struct fs_attr *attr)
{
    r->attr = *attr;
    r->attr.ino = mount__alias_under(r->m, attr->ino, parent_of(r));
    if (!is_misplaced(r) && !is_dropping(r)) return reply(r);
    note_failure(r);
    uint64_t recorded = mount__dentry_get(&r->m->nodes.dentries, buf_slice(&r->dentry[0]));
    if (is_misplaced(r) && recorded && recorded != r->attr.ino) return reply_replaced(r);
    r->phase = REQUEST_PARKED;
    r->delay.since = clock_now(r->m->clock);
    r->delay.timer = (struct timer){.fire = poll_kernel, .arg = r};
    poll_kernel(&r->delay.timer);
}
