/* moved.c - replies to the lookup of a directory, which another mount may have moved. moves.h makes the decisions. */
#include "mount/caller/thread.h"
#include "mount/state.h"

#include <stdlib.h>

/* Never 0. Callers in other PID namespaces share one id. */
static pid_t caller_id(const struct request *r)
{
    pid_t pid = fuse_req_ctx(r->req)->pid;
    return pid ? pid : -1;
}

static struct placement *placement_of(struct mount *m, uint64_t id)
{
    struct node *n = mount__node_find(m, id);
    return n && n->lookups ? &n->placement : NULL;
}

void mount__moved_note_use(const struct request *r)
{
    struct mount *m = r->m;
    enum kv_code code = r->call.op.code;
    bool resolves_path = code == KV_LOOKUP || code == KV_GETATTR || code == KV_GETXATTR || code == KV_READLINK;
    uint64_t id = r->call.op.ino;
    moves__used(m->moves, caller_id(r), id, placement_of(m, id), resolves_path);
}

/* A caller waits for a reply, or for a lock that another call holds until it gets its own. */
static bool is_waiting(void *arg, pid_t caller)
{
    struct mount *m = arg;
    list_for_each(l, &m->active)
    {
        if (caller_id(container_of(l, struct request, link)) == caller) return true;
    }
    return thread__state(caller) == THREAD_BLOCKED;
}

static void keep_ticking(struct mount *m)
{
    if (!m->moves->ticking) clock_arm(m->clock, &m->moves->timer, clock_now(m->clock) + MOVE_TICK_NS);
    m->moves->ticking = true;
}

static void tick(struct timer *timer)
{
    struct mount *m = timer->arg;
    m->moves->ticking = false;
    if (moves__tick(m->moves, is_waiting, m)) keep_ticking(m);
}

void mount__moved_init(struct mount *m)
{
    m->moves = xcalloc(1, sizeof *m->moves);
    m->moves->timer = (struct timer){.fire = tick, .arg = m};
}

void mount__moved_free(struct mount *m)
{
    clock_disarm(m->clock, &m->moves->timer);
    free(m->moves);
}

static void on_dropped(struct mount *m, const struct notice *notice) { moves__drop_ended(m->moves, notice->caller); }

static void drop_old_entry(const struct request *r)
{
    struct notice notice = {.caller = caller_id(r), .done = on_dropped};
    if (mount__dentry_drop(r->m, r->attr.ino, &notice)) moves__drop_started(r->m->moves, notice.caller);
}

static void reply(struct request *r, enum move_action action, uint64_t now)
{
    struct mount *m = r->m;
    if (action == MOVE_ATTEMPT) keep_ticking(m);
    if (action == MOVE_REPLACED) buf_clear(&r->dentry[0]);
    if (action == MOVE_REPLACED || action == MOVE_ALIAS) r->attr.ino = mount__alias_unused(m, r->attr.ino);
    uint64_t id = r->attr.ino;
    if (r->dentry[0].n && mount__dentry_get(&m->nodes.dentries, buf_slice(&r->dentry[0])) != id)
        mount__names_note_move(m, id);
    mount__order_entry(r, &r->attr);
    moves__replied(placement_of(m, id), action, now);
}

static void step(struct request *r, bool waiting)
{
    struct mount *m = r->m;
    struct slice name = buf_slice(&r->dentry[0]);
    uint64_t now = clock_now(m->clock);
    if (!waiting) r->delay.since = now;
    r->attr.ino = mount__alias_under(m, r->attr.ino, r->call.op.ino);
    const struct move_lookup lookup = {.caller = caller_id(r),
                                       .id = r->attr.ino,
                                       .parent = r->call.op.ino,
                                       .name_hash = hash64(0, name.p, name.n),
                                       .recorded = mount__dentry_get(&m->nodes.dentries, name),
                                       .waiting = waiting,
                                       .since = r->delay.since};
    struct move_step next = moves__step(m->moves, &lookup, placement_of(m, lookup.id), now);
    if (next.forget_name) mount__dentry_set(&m->nodes.dentries, name, 0);
    if (next.drop_entry) drop_old_entry(r);
    m->stats.timer_waits += next.action != MOVE_WAIT && now >= lookup.since + MOVE_WAIT_NS;
    if (next.action != MOVE_WAIT) return reply(r, next.action, now);
    r->phase = REQUEST_PARKED;
    clock_arm(m->clock, &r->delay.timer, now + MOVE_POLL_NS); /* mount__end() disarms it */
}

static void poll_kernel(struct timer *timer) { step(timer->arg, true); }

void mount__moved_reply(struct request *r, const struct fs_attr *attr)
{
    r->attr = *attr;
    r->delay.timer = (struct timer){.fire = poll_kernel, .arg = r};
    step(r, false);
}
