/* gate.c - see gate.h. */
#include "mount/inotify/gate.h"

#include <linux/fuse.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "mount/caller/thread.h"
#include "mount/caller/users.h"
#include "mount/state.h"

#define POLL_NS   NS_PER_MS
#define WALK_NS   (50 * NS_PER_MS) /* for the system calls under way; afterwards they count as users */
#define CLOSED_NS NS_PER_S         /* the longest that programs wait */

/* A thread that has looked a name up. */
struct walker {
    pid_t thread;
    uint64_t ino; /* what it may be about to open, or 0 */
    uint64_t since;
};

struct gate {
    struct mount *m;
    struct gate_hooks hooks;
    struct walker walkers[USERS_THREADS_MAX];
    enum { OPEN, DRAINING, SEARCHING, DECIDED } state;
    const struct replay_target *targets[2];
    unsigned count, searched;
    uint64_t closed_at;
    struct timer timer;
    struct buf parked;
    struct users_query query;
    bool query_busy; /* A notifier thread reads it, perhaps for an earlier step. */
};

bool gate__has_handles(struct mount *m, uint64_t id)
{
    const struct node *n = mount__node_find(m, id);
    return n && (n->opens || n->pins);
}

/* ---- system calls under way ---- */

/* Returns the thread's element, or else the oldest one. */
static struct walker *walker_for(struct gate *g, pid_t thread)
{
    struct walker *oldest = g->walkers;
    for (struct walker *w = g->walkers; w < g->walkers + USERS_THREADS_MAX; w++) {
        if (w->thread == thread) return w;
        if (w->since < oldest->since) oldest = w;
    }
    return oldest;
}

void gate__note_lookup(struct gate *g, pid_t thread, uint64_t ino)
{
    *walker_for(g, thread) = (struct walker){thread, ino, clock_now(g->m->clock)};
}

static bool is_key_of(const struct replay_target *target, struct slice key)
{
    struct reader in = reader_of(key);
    return get_u64(&in) == target->dir && slice_eq(get_bytes(&in, reader_left(&in)), target->name);
}

static bool is_being_reached(const struct gate *g, const struct replay_target *target)
{
    uint64_t now = clock_now(g->m->clock), ino = mount__inode_of(target->displaces);
    list_for_each(l, &g->m->active)
    {
        const struct request *r = container_of(l, struct request, link);
        if (r->call.op.ino == ino || is_key_of(target, buf_slice(&r->dentry[0]))) return true;
    }
    for (const struct walker *w = g->walkers; w < g->walkers + USERS_THREADS_MAX; w++)
        if (w->ino == ino && now < w->since + CLOSED_NS && thread__state(w->thread) == THREAD_RUNNABLE) return true;
    return false;
}

bool gate__intercept(struct gate *g, const struct fuse_in_header *request)
{
    if (request->opcode != FUSE_LOOKUP) return false;
    struct walker *w = walker_for(g, (pid_t)request->pid);
    if (w->thread == (pid_t)request->pid) w->ino = 0;
    for (unsigned i = 0; i < g->count; i++) {
        const struct replay_target *target = g->targets[i];
        if (target->dir != request->nodeid || !slice_eq(target->name, slice_str((const char *)(request + 1)))) continue;
        put_slice32(&g->parked, slice_of(request, request->len));
        return true;
    }
    return false;
}

/* ---- the decision ---- */

static void examine(struct gate *g);

static void decide(struct gate *g, uint64_t used)
{
    g->state = DECIDED;
    g->hooks.decided(g->hooks.arg, used);
}

static int run_search(const void *query) { return users__exist(query) ? -EBUSY : 0; }

static void on_searched(struct mount *m, const struct notice *notice)
{
    struct gate *g = container_of(notice->arg, struct gate, query);
    g->query_busy = false;
    if (g->state != SEARCHING) return;
    if (notice->status) return decide(g, g->targets[g->searched]->displaces);
    g->searched++;
    examine(g);
}

/* The path ends early at a directory whose place in the kernel is not certain. */
static void find_path(struct mount *m, uint64_t dir, struct users_query *query)
{
    char name[FS_NAME_MAX + 1];
    size_t size = (size_t)snprintf(query->path, sizeof query->path, "/%s", query->name) + 1;
    while (dir != m->root.ino && !mount__alias_possible(m, dir) && size + sizeof name <= sizeof query->path) {
        dir = mount__dentry_locate(&m->nodes.dentries, dir, name);
        if (!dir) return;
        struct slice component = slice_str(name);
        memmove(query->path + 1 + component.n, query->path, size);
        memcpy(query->path + 1, component.p, component.n);
        size += 1 + component.n;
    }
    query->path_is_whole = dir == m->root.ino;
}

static void search(struct gate *g, const struct replay_target *target)
{
    const struct node *n = mount__node_find(g->m, target->displaces);
    g->query = (struct users_query){.device = g->m->device,
                                    .ino = mount__shown_inode(&g->m->root, mount__inode_of(target->displaces)),
                                    .directory = !n || !S_ISREG(n->attr.mode)};
    memcpy(g->query.name, target->name.p, target->name.n);
    find_path(g->m, target->dir, &g->query);
    for (size_t i = 0; i < USERS_THREADS_MAX; i++) g->query.threads[i] = g->walkers[i].thread;
    g->state = SEARCHING;
    g->query_busy = true;
    mount__notify(g->m, &(struct notice){.run = run_search, .arg = &g->query, .done = on_searched});
}

static void count_timeout(const struct gate *g)
{
    for (struct reader in = reader_of(buf_slice(&g->parked)); reader_left(&in); get_slice32(&in))
        g->m->stats.timer_waits++;
}

static void examine(struct gate *g)
{
    uint64_t now = clock_now(g->m->clock);
    clock_arm(g->m->clock, &g->timer, g->closed_at + CLOSED_NS);
    for (unsigned i = 0; i < g->count; i++) {
        uint64_t id = g->targets[i]->displaces;
        if (g->query_busy || gate__has_handles(g->m, id)) return decide(g, id);
        if (!is_being_reached(g, g->targets[i])) continue;
        if (now >= g->closed_at + WALK_NS) {
            count_timeout(g);
            return decide(g, id);
        }
        g->state = DRAINING;
        g->searched = 0;
        return clock_arm(g->m->clock, &g->timer, now + POLL_NS);
    }
    if (g->searched == g->count) return decide(g, 0);
    search(g, g->targets[g->searched]);
}

static void on_timer(struct timer *timer)
{
    struct gate *g = timer->arg;
    if (g->state == DRAINING) return examine(g);
    count_timeout(g);
    gate__open(g, false);
}

void gate__close(struct gate *g, const struct replay_step *step)
{
    check(g->state == OPEN);
    if (step->target.displaces) g->targets[g->count++] = &step->target;
    if (step->destination.displaces) g->targets[g->count++] = &step->destination;
    check(g->count > 0);
    g->closed_at = clock_now(g->m->clock);
    g->state = DRAINING;
    clock_arm(g->m->clock, &g->timer, g->closed_at);
}

void gate__open(struct gate *g, bool displaced)
{
    if (g->state == OPEN) return;
    if (g->state != DECIDED) decide(g, g->targets[0]->displaces);
    g->state = OPEN;
    g->count = g->searched = 0;
    clock_disarm(g->m->clock, &g->timer);
    for (struct reader in = reader_of(buf_slice(&g->parked)); reader_left(&in);) {
        struct slice request = get_slice32(&in);
        if (displaced)
            g->hooks.reject(g->hooks.arg, load_u64(request.p + offsetof(struct fuse_in_header, unique)));
        else
            mount__replay(g->m, request);
    }
    buf_clear(&g->parked);
}

struct gate *gate__new(struct mount *m, struct gate_hooks hooks)
{
    struct gate *g = xmalloc(sizeof *g);
    *g = (struct gate){.m = m, .hooks = hooks, .timer = {.fire = on_timer, .arg = g}};
    return g;
}

void gate__free(struct gate *g)
{
    buf_free(&g->parked);
    free(g);
}
