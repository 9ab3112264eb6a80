/* node.c - the table of inodes that the kernel refers to.
 *
 * A node lives from the first reply that names it until FORGET. To bound memory, the least recently used nodes are
 * dropped earlier unless they are open, pinned or without a name. A node that is created again knows of no cached pages,
 * so its first OPEN makes the kernel drop them. */
#include "mount/state.h"

#include <stdlib.h>

#define IDLE_MAX_FLOOR 16384u
#define DROPPED_SHARE  8u /* slots of nodes.dropped for each idle node */

void mount__nodes_init(struct nodes *t, uint64_t cache_bytes)
{
    *t = (struct nodes){.nbuckets = 256};
    t->idle_max = max_u64(IDLE_MAX_FLOOR, min_u64(cache_bytes / CACHE_CHARGE_SHARE / NODE_BYTES, KV_LEASES_MAX));
    t->buckets = xcalloc(t->nbuckets, sizeof *t->buckets);
    list_init(&t->idle);
    mount__dentries_init(&t->dentries);
    mount__dentries_init(&t->special);
}

void mount__nodes_free(struct nodes *t)
{
    for (size_t i = 0; i < t->nbuckets; i++) {
        for (struct node *n = t->buckets[i], *next; n; n = next) {
            next = n->next;
            buf_free(&n->target);
            overwritten__free(&n->overwritten);
            free(n);
        }
    }
    mount__dentries_free(&t->dentries);
    mount__dentries_free(&t->special);
    buf_free(&t->links_at_risk);
    free(t->dropped);
    free(t->buckets);
}

static struct node **bucket_of(const struct nodes *t, uint64_t ino)
{
    return &t->buckets[hash_mix(mount__inode_of(ino)) & (t->nbuckets - 1)];
}

static void grow(struct nodes *t)
{
    struct nodes bigger = {.nbuckets = t->nbuckets * 2};
    bigger.buckets = xcalloc(bigger.nbuckets, sizeof *bigger.buckets);
    for (size_t i = 0; i < t->nbuckets; i++) {
        for (struct node *n = t->buckets[i], *next; n; n = next) {
            struct node **b = bucket_of(&bigger, n->ino);
            next = n->next;
            n->next = *b;
            *b = n;
        }
    }
    free(t->buckets);
    t->buckets = bigger.buckets;
    t->nbuckets = bigger.nbuckets;
}

static bool is_held(const struct node *n) { return n->opens || n->pins || n->owed; }

static uint64_t *dropped_slot(const struct nodes *t, uint64_t id) { return &t->dropped[id % (t->idle_max * DROPPED_SHARE)]; }

/* Without this, each pass over a large tree would need a check for every inode. */
static void remember_permissions(struct nodes *t, const struct node *n)
{
    if (!t->dropped) t->dropped = xcalloc(t->idle_max * DROPPED_SHARE, sizeof *t->dropped);
    *dropped_slot(t, n->ino) = n->permissions.doubted ? 0 : n->permissions.digest + n->links.least;
}

static void drop(struct nodes *t, struct node *n)
{
    if (t->incomplete && n->permissions.digest) remember_permissions(t, n);
    struct node **at = bucket_of(t, n->ino);
    while (*at != n) at = &(*at)->next;
    *at = n->next;
    list_remove(&n->idle);
    t->nidle--;
    t->count--;
    mount__dentry_forget(&t->dentries, n->ino);
    mount__dentry_forget(&t->special, n->ino);
    buf_free(&n->target);
    overwritten__free(&n->overwritten);
    free(n);
}

struct node *mount__node_bucket(const struct mount *m, uint64_t ino) { return *bucket_of(&m->nodes, ino); }

struct node *mount__node_find(const struct mount *m, uint64_t ino)
{
    struct node *n = mount__node_bucket(m, ino);
    while (n && n->ino != ino) n = n->next;
    return n;
}

struct node *mount__node_get(struct mount *m, uint64_t ino)
{
    struct nodes *t = &m->nodes;
    struct node *n = mount__node_find(m, ino);
    if (n) {
        if (list_empty(&n->idle)) return n;
        list_remove(&n->idle);
        list_push_back(&t->idle, &n->idle);
        return n;
    }
    t->evictions += t->nidle >= t->idle_max;
    t->incomplete |= t->nidle >= t->idle_max;
    if (t->nidle >= t->idle_max) drop(t, container_of(t->idle.next, struct node, idle));
    if (t->count >= t->nbuckets) grow(t);
    n = xcalloc(1, sizeof(*n));
    n->ino = ino;
    list_init(&n->page_waiters);
    struct node **b = bucket_of(t, ino);
    n->next = *b;
    *b = n;
    list_push_back(&t->idle, &n->idle);
    t->nidle++;
    t->count++;
    return n;
}

void mount__node_settle(struct mount *m, struct node *n)
{
    struct nodes *t = &m->nodes;
    bool idle = !list_empty(&n->idle);
    if (n->owed && !n->opens && !n->lookups) {
        n->owed = false;
        mount__owed_after_removal(m, n);
    }
    if (idle && is_held(n)) {
        list_remove(&n->idle);
        t->nidle--;
    } else if (!idle && !is_held(n)) {
        list_push_back(&t->idle, &n->idle);
        t->nidle++;
    }
    if (!is_held(n) && !n->lookups) drop(t, n);
}

void mount__node_pin(struct mount *m, struct node *n)
{
    n->pins++;
    mount__node_settle(m, n);
}

void mount__node_unpin(struct mount *m, struct node *n)
{
    check(n->pins > 0);
    n->pins--;
    mount__node_settle(m, n);
}

void mount__node_forget(struct mount *m, uint64_t ino, uint64_t lookups)
{
    struct node *n = mount__node_find(m, ino);
    if (!n) return mount__dentry_forget(&m->nodes.dentries, ino); /* a stand-in can have a name */
    n->lookups -= min_u64(lookups, n->lookups);
    mount__node_settle(m, n);
}

struct permissions *mount__node_permissions(struct mount *m, struct node *n)
{
    return n->ino == m->root.ino ? &m->nodes.root : &n->permissions;
}

const struct permissions *mount__node_unconfirmed(struct mount *m, uint64_t id)
{
    const struct permissions *p = &m->nodes.root;
    if (id != m->root.ino) {
        const struct node *n = mount__node_find(m, id);
        if (!n || n->links.miscounts & MISCOUNT_ONLY) return NULL;
        p = &n->permissions;
    }
    return p->doubted && p->check_failed ? p : NULL;
}

bool mount__node_had_permissions(const struct nodes *t, const struct fs_attr *attr)
{
    return t->dropped && *dropped_slot(t, attr->ino) == permissions__digest(attr) + mount__links_of(attr);
}

bool mount__node_has_writer(const struct mount *m, const struct node *n, enum writer_kind kind)
{
    list_for_each(link, &m->handles)
    {
        const struct handle *h = container_of(link, struct handle, link);
        const struct slot *slot = h->node == n ? mount__slot(&m->ledger, h->id) : NULL;
        if (slot && slot->writable && (kind == WRITER_ANY || !slot->fenced)) return true;
    }
    return false;
}
