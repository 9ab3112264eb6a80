/* view.c - see view.h. */
#include "mount/inotify/view.h"

#include <linux/fuse.h>
#include <stdlib.h>
#include <sys/stat.h>

/* The time between two calls of view__caught_up(). Every change in the queue is from the last two periods. */
struct period {
    struct omap *local_names;
    uint64_t evictions; /* nodes.evictions at its start, or UINT64_MAX if it began in an earlier process */
};

struct viewer {
    struct mount *m;
    struct attempt *attempt;
    void (*ready)(void *arg);
    void *arg;
    struct kv_call call;
    bool calling;
    struct period current, previous;
};

/* The mount's tables miss inodes after a crash, and once they have reached their limit. The kernel then has to be
 * asked, by an invalidation that fails for an unknown inode. */
static bool kernel_holds(struct mount *m, uint64_t id)
{
    const struct node *n = mount__node_find(m, id);
    if (!id || id == m->root.ino || (n && n->lookups)) return id != 0;
    if (!m->nodes.incomplete || id == FUSE_ROOT_ID || replay__is_stand_in(id)) return false;
    if (!mount__order_invalidate(m, id)) return false;
    mount__node_get(m, id)->lookups = 1;
    return true;
}

uint64_t view__held_directory(struct mount *m, uint64_t ino, unsigned skip)
{
    if (!ino || (kernel_holds(m, ino) && skip-- == 0)) return ino;
    for (const struct node *n = mount__node_bucket(m, ino); n; n = n->next)
        if (n->ino != ino && mount__inode_of(n->ino) == ino && n->lookups && skip-- == 0) return n->ino;
    return 0;
}

static struct name_view *view_of(struct viewer *v, unsigned side)
{
    return side ? &v->attempt->view.to : &v->attempt->view.at;
}

static void on_looked_up(struct kv_call *call, const struct kv_reply *reply)
{
    struct viewer *v = call->arg;
    struct name_view *view = view_of(v, v->attempt->names_seen - 1);
    uint64_t truth = reply->status < 0 ? 0 : reply->attr.ino;
    char name[FS_NAME_MAX + 1];
    v->calling = false;
    if (reply->status == -EINTR) return; /* view__stop() */
    if (!view->bound && kernel_holds(v->m, truth)) view->bound = truth;
    view->current = truth ? mount__inode_of(view->bound) == truth : reply->status != -ENOENT;
    /* An inode that has not been looked up since the crash is still where it was. */
    if (!view->bound && view == &v->attempt->view.at && v->attempt->change.kind != KV_CHANGE_CREATED &&
        kernel_holds(v->m, v->attempt->change.ino) &&
        !mount__dentry_locate(&v->m->nodes.dentries, v->attempt->change.ino, name))
        view->bound = v->attempt->change.ino;
    v->ready(v->arg);
}

/* An entry matters if it has the changed inode, or if it was looked up after the change. */
static bool may_lack_record(struct viewer *v)
{
    if (!v->m->nodes.incomplete) return false;
    bool evicted = v->attempt->view.repeated || v->previous.evictions != v->m->nodes.evictions;
    return evicted || kernel_holds(v->m, v->attempt->change.ino);
}

/* Only a name that the kernel may hold is looked up, so most changes need no request and recall no lease. */
static void look_at_name(struct viewer *v, unsigned side)
{
    const struct kv_entry_name *entry = side ? &v->attempt->change.to : &v->attempt->change.at;
    struct name_view *view = view_of(v, side);
    struct name_record *record = &v->attempt->records[side];
    *view = (struct name_view){.dir = view__held_directory(v->m, entry->dir, v->attempt->alias)};
    buf_clear(&record->key);
    if (!view->dir) return;
    put_u64(&record->key, view->dir);
    put_bytes(&record->key, entry->name);
    record->node = mount__dentry_get(&v->m->nodes.dentries, buf_slice(&record->key));
    if (kernel_holds(v->m, record->node)) view->bound = record->node;
    const struct node *n = mount__node_find(v->m, record->node);
    record->lookups = n ? n->lookups : 0;
    if (view->bound ? !plan__needs_truth(&v->attempt->change, view->bound) : !may_lack_record(v)) return;
    v->calling = true;
    v->call = (struct kv_call){
        .op = {.code = KV_LOOKUP, .ino = entry->dir, .name = entry->name}, .done = on_looked_up, .arg = v};
    mount__call(v->m, &v->call);
}

static void look_at_users(struct viewer *v, unsigned side)
{
    struct name_view *view = view_of(v, side);
    struct slice key = buf_slice(&v->attempt->records[side].key), unused;
    if (!view->bound) return;
    view->in_use = gate__has_handles(v->m, view->bound) || view->bound == v->attempt->used[0] ||
                   view->bound == v->attempt->used[1];
    view->local = omap_get(v->current.local_names, key, &unused) || omap_get(v->previous.local_names, key, &unused);
    if (mount__inode_of(view->bound) == mount__inode_of(v->attempt->change.ino)) v->attempt->change.ino = view->bound;
}

bool view__look(struct viewer *v)
{
    while (!v->calling && v->attempt->names_seen < 2) look_at_name(v, v->attempt->names_seen++);
    if (v->calling) return false;
    for (unsigned side = 0; side < 2; side++) look_at_users(v, side);
    v->attempt->view.holds_inode = kernel_holds(v->m, v->attempt->change.ino);
    v->attempt->view.holds_replaced = kernel_holds(v->m, v->attempt->change.replaced);
    if (S_ISDIR(v->attempt->change.type) && !v->attempt->view.holds_inode &&
        view__held_directory(v->m, v->attempt->change.ino, 0)) {
        v->attempt->change.ino = view__held_directory(v->m, v->attempt->change.ino, 0);
        v->attempt->view.holds_inode = true;
    }
    struct name_view *at = &v->attempt->view.at;
    if (!at->current && at->bound == v->attempt->change.ino && replay__is_elsewhere(v->m, at->bound, at->dir))
        at->bound = 0;
    return true;
}

void view__note_local(struct viewer *v, struct slice key) { omap_put(v->current.local_names, key, (struct slice){0}); }

void view__caught_up(struct viewer *v)
{
    omap_free(v->previous.local_names);
    v->previous = v->current;
    v->current = (struct period){omap_new(), v->m->nodes.evictions};
}

struct viewer *view__new(struct mount *m, struct attempt *attempt, void (*ready)(void *arg), void *arg)
{
    struct viewer *v = xmalloc(sizeof *v);
    *v = (struct viewer){.m = m, .attempt = attempt, .ready = ready, .arg = arg};
    v->current = (struct period){omap_new(), UINT64_MAX};
    v->previous = (struct period){omap_new(), UINT64_MAX};
    return v;
}

void view__stop(struct viewer *v)
{
    if (v->calling) mount__call_cancel(v->m, &v->call);
}

void view__free(struct viewer *v)
{
    for (unsigned side = 0; side < 2; side++) buf_free(&v->attempt->records[side].key);
    omap_free(v->current.local_names);
    omap_free(v->previous.local_names);
    free(v);
}
