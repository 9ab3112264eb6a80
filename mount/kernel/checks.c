/* checks.c - see checks.h. */
#include "mount/kernel/checks.h"

#include <stdlib.h>

#include "mount/caller/thread.h"
#include "mount/state.h"

#define PATIENCE_NS    NS_PER_S
#define LOCK_POLL_NS   (20 * NS_PER_MS)
#define PATH_BYTES_MAX (64 * KIB) /* The recorded names can form a cycle after moves on other mounts. */

struct mount_check *mount__check_of_thread(const struct mount *m, pid_t thread)
{
    list_for_each(link, &m->notifier.checks)
    {
        struct mount_check *c = container_of(link, struct mount_check, link);
        if (thread && c->inspection.thread == thread) return c;
    }
    return NULL;
}

static struct request *request_of_inspector(const struct mount_check *c)
{
    list_for_each(link, &c->m->active)
    {
        struct request *r = container_of(link, struct request, link);
        if (mount__check_of_thread(c->m, fuse_req_ctx(r->req)->pid) == c) return r;
    }
    return NULL;
}

static void release(const struct mount_check *c, struct list *waiters, int status)
{
    for (struct list *link; (link = list_pop_front(waiters));) {
        struct request *r = container_of(link, struct request, parked);
        bool served = r->ordering.needs_check && waiters == &c->early;
        r->ordering.awaits_check = false;
        c->m->stats.timer_waits += c->abandoned || c->inspection.timed_out;
        r->ordering.checked = served || c->abandoned;
        if (served && status == 0) r->attr = c->attr;
        if (served && status == 0) r->shrinks = c->shrinks;
        if (!served && r->ordering.needs_check && status == 0) permissions__catch_up(&r->attr, &c->node->attr);
        if (served && status == -ETIMEDOUT)
            mount__reply_err(r, status);
        else
            mount__order_advance(r);
    }
}

static void free_check(struct mount_check *c)
{
    check(list_empty(&c->early) && list_empty(&c->late));
    clock_disarm(c->m->clock, &c->patience);
    clock_disarm(c->m->clock, &c->lock_poll);
    list_remove(&c->link);
    buf_free(&c->inspection.path);
    buf_free(&c->inspection.dirs);
    free(c);
}

static void end(struct mount_check *c, int status)
{
    check(c->started && c->node->check == c);
    if (status == 0 && !c->attr.ino) status = -ESTALE; /* The path has led to another inode. */
    if (status == 0 && !c->abandoned) permissions__confirm(mount__node_permissions(c->m, c->node));
    mount__node_permissions(c->m, c->node)->check_failed = status != 0 || c->abandoned;
    c->m->stats.failed_checks += status != 0;
    c->node->check = NULL;
    c->node->refreshes++; /* All requests that have to wait again share the next check. */
    release(c, &c->early, status);
    release(c, &c->late, status);
    c->node->refreshes--;
    mount__check_continue(c->node);
    mount__node_unpin(c->m, c->node);
    free_check(c);
}

static void on_inspected(struct mount *m, const struct notice *notice) { end(notice->node->check, notice->status); }

static void abandon(struct mount_check *c)
{
    c->abandoned = true;
    mount__node_permissions(c->m, c->node)->check_failed = true;
    release(c, &c->early, -EDEADLK);
    release(c, &c->late, -EDEADLK);
}

/* An inspector that follows a path can need the lock of a directory, which a waiting caller may hold. */
static void on_impatience(struct timer *timer)
{
    struct mount_check *c = timer->arg;
    const struct request *r = request_of_inspector(c);
    pid_t thread = c->inspection.thread;
    bool follows_path = c->inspection.path.n || c->inspection.searching;
    if (!follows_path || (r && r->phase == REQUEST_CALL) || c->attr.ino || !thread || proc_is_runnable(thread))
        return clock_arm(c->m->clock, timer, clock_now(c->m->clock) + PATIENCE_NS);
    abandon(c);
}

static struct request *waiter_for_count(struct list *waiters)
{
    list_for_each(link, waiters)
    {
        struct request *r = container_of(link, struct request, parked);
        if (r->ordering.phase == ORDER_CONFIRM_REMOVAL || r->ordering.phase == ORDER_CONFIRM_LINKS) return r;
    }
    return NULL;
}

static bool waits_for_lock(const struct mount_check *c)
{
    pid_t thread = c->inspection.thread;
    return thread && !c->attr.ino && !request_of_inspector(c) && thread__state(thread) == THREAD_BLOCKED;
}

/* Callers that wait for a link count usually hold the lock of a directory, so they give way to an inspector that needs
 * one. The check continues for the others, unless it is only about the count: link(2) also sends GETATTR under
 * that lock. */
static void on_lock_poll(struct timer *timer)
{
    struct mount_check *c = timer->arg;
    clock_arm(c->m->clock, timer, clock_now(c->m->clock) + LOCK_POLL_NS);
    if (!waits_for_lock(c)) return;
    if (c->node->links.miscounts & MISCOUNT_ONLY && !c->node->permissions.installer) return abandon(c);
    for (struct request *r; (r = waiter_for_count(&c->early)) || (r = waiter_for_count(&c->late));) {
        c->m->stats.timer_waits++;
        list_remove(&r->parked);
        r->ordering.awaits_check = false;
        r->ordering.checked = true;
        mount__order_advance(r);
    }
}

/* A name that is being removed is the last choice, because the cluster may no longer have it. */
static uint64_t locate(const struct mount_check *c, char name[FS_NAME_MAX + 1])
{
    const struct nodes *nodes = &c->m->nodes;
    const struct node *n = c->node;
    uint64_t dir = mount__dentry_choose(&nodes->dentries, n->ino, c->name, n->links.removal.name, name);
    return dir ? dir : mount__dentry_choose(&nodes->special, n->ino, c->name, n->links.removal.name, name);
}

static pid_t finder_of(const struct mount *m, uint64_t dir, const char *name)
{
    struct buf key = {0};
    mount__dentry_key(&key, dir, name);
    pid_t thread = mount__links_finder(m, mount__dentry_hash(buf_slice(&key)));
    buf_free(&key);
    return thread;
}

/* The path is incomplete if a name on it has been removed. */
static void find_path(struct mount_check *c)
{
    struct buf *path = &c->inspection.path;
    const struct mount *m = c->m;
    char name[FS_NAME_MAX + 1];
    for (uint64_t id = c->node->ino; id != m->root.ino;) {
        id = path->n ? mount__dentry_locate(&m->nodes.dentries, id, name) : locate(c, name);
        if (!id || path->n > PATH_BYTES_MAX) return;
        if (path->n == 0) c->inspection.finder = finder_of(m, id, name);
        buf_append(path, name, strlen(name) + 1);
        put_u64(&c->inspection.dirs, mount__shown_inode(&m->root, mount__inode_of(id)));
    }
}

/* A smaller size clears the rest of the last page, which a pipe or a socket may hold from before a rewrite of the file.
 * Dropping a dirty page would write it back, and so undo the truncation. */
static bool must_drop_pages(const struct mount_check *c)
{
    bool shrinks = false;
    list_for_each(link, &c->early)
    {
        const struct request *r = container_of(link, struct request, parked);
        shrinks |= r->ordering.needs_check && r->attr.size < c->node->pages.size;
    }
    return shrinks && pages__cached(&c->node->pages) && !mount__node_has_writer(c->m, c->node, WRITER_ANY);
}

void mount__check_continue(struct node *node)
{
    struct mount_check *c = node->check;
    if (!c || c->started || node->refreshes) return;
    struct mount *m = c->m;
    c->started = true;
    m->stats.checks++;
    c->inspection.installer = permissions__begin_check(mount__node_permissions(m, node));
    c->inspection.node = mount__kernel_id(&m->root, node->ino);
    c->inspection.ino = mount__shown_inode(&m->root, mount__inode_of(node->ino));
    c->inspection.by_handle = m->notifier.opens_nodes && node->ino != m->root.ino;
    if (!c->inspection.by_handle) find_path(c);
    clock_arm(m->clock, &c->patience, clock_now(m->clock) + PATIENCE_NS);
    if (c->inspection.path.n) clock_arm(m->clock, &c->lock_poll, clock_now(m->clock) + LOCK_POLL_NS);
    mount__notify(m, &(struct notice){.node = node,
                                      .ino = node->ino,
                                      .drop = must_drop_pages(c),
                                      .run = inspector__run,
                                      .arg = &c->inspection,
                                      .done = on_inspected});
}

/* During an outage, an inspector for which nobody waits would keep the mount busy. */
void mount__check_cancel(struct request *r)
{
    const struct mount_check *c = r->node->check;
    check(r->ordering.awaits_check);
    mount__reply_err(r, -EINTR);
    struct request *own = c && list_empty(&c->early) && list_empty(&c->late) ? request_of_inspector(c) : NULL;
    if (own && own->phase == REQUEST_CALL) mount__call_cancel(c->m, &own->call);
}

static struct mount_check *new_check(struct mount *m, struct node *node)
{
    struct mount_check *c = xmalloc(sizeof *c);
    *c = (struct mount_check){.m = m,
                              .node = node,
                              .inspection = {.point = m->point, .device = m->device},
                              .patience = {.fire = on_impatience, .arg = c},
                              .lock_poll = {.fire = on_lock_poll, .arg = c}};
    list_init(&c->early);
    list_init(&c->late);
    list_push_back(&m->notifier.checks, &c->link);
    mount__node_pin(m, node);
    return c;
}

bool mount__check_await(struct request *r)
{
    struct node *node = r->node;
    if (!node->check) node->check = new_check(r->m, node);
    r->ordering.checked = node->check->abandoned;
    if (r->ordering.checked) return false;
    if (!node->check->started && r->ordering.needs_check) node->check->inspection.caller = fuse_req_ctx(r->req)->pid;
    if (r->ordering.name) node->check->name = r->ordering.name;
    r->ordering.awaits_check = true;
    mount__park(r, node->check->started ? &node->check->late : &node->check->early);
    mount__check_continue(node);
    return true;
}

void mount__checks_init(struct mount *m)
{
    list_init(&m->notifier.checks);
    m->notifier.opens_nodes = inspector__may_open_nodes();
}

void mount__checks_free(struct mount *m)
{
    list_for_each_safe(link, next, &m->notifier.checks) free_check(container_of(link, struct mount_check, link));
}
