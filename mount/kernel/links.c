/* links.c - see links.h. */
#include "mount/kernel/links.h"

#include <sys/stat.h>

#include "mount/proc_status.h"
#include "mount/state.h"

/* A thread that never sleeps has certainly been scheduled after this time, as cache/loans.h assumes too. */
#define SCHEDULED_NS NS_PER_S

/* The result is empty for a request that removes no name of a file. */
static struct slice removed_name(const struct request *r)
{
    const struct kv_op *op = &r->call.op;
    if (op->code == KV_RENAME && !(op->flags & FS_RENAME_EXCHANGE)) return buf_slice(&r->dentry[1]);
    return op->code == KV_UNLINK ? buf_slice(&r->dentry[0]) : (struct slice){0};
}

/* Returns NULL if the request removes no name of a file. */
static struct node *losing_file(const struct request *r)
{
    const struct nodes *nodes = &r->m->nodes;
    struct slice name = removed_name(r);
    if (name.n == 0) return NULL;
    uint64_t ino = mount__dentry_get(&nodes->dentries, name);
    struct node *n = mount__node_find(r->m, ino ? ino : mount__dentry_get(&nodes->special, name));
    return n && !S_ISDIR(n->attr.mode) ? n : NULL;
}

uint32_t mount__links_of(const struct fs_attr *attr) { return S_ISDIR(attr->mode) ? 0 : attr->nlink; }

static void note_risk(struct mount *m, const struct node *n) { put_u64(&m->nodes.links_at_risk, n->ino); }

bool mount__links_seen(struct mount *m, struct node *n, const struct fs_attr *attr)
{
    bool has_risen = n->permissions.digest && mount__links_of(attr) > n->links;
    if (has_risen && (n->links == 0 || n->removal.pending)) note_risk(m, n);
    n->links = mount__links_of(attr);
    return has_risen;
}

/* Another client may have added this name, so that the count stays 1 although the kernel removes its only name. */
void mount__links_found(const struct request *r)
{
    struct node *n = mount__node_find(r->m, r->attr.ino);
    if (!n || !n->removal.pending || n->removal.before > 1 || r->dentry[0].n == 0) return;
    if (mount__dentry_hash(buf_slice(&r->dentry[0])) != n->removal.name) n->links = 0;
}

/* A check that has failed is repeated only after a further doubt. */
struct node *mount__links_at_risk(struct mount *m)
{
    for (struct buf *ids = &m->nodes.links_at_risk; ids->n; ids->n -= sizeof(uint64_t)) {
        struct node *n = mount__node_find(m, load_u64(ids->p + ids->n - sizeof(uint64_t)));
        const struct permissions *p = n && n->lookups ? &n->permissions : NULL;
        if (p && p->doubted && (n->check || p->disturbed || !p->check_failed)) return n;
    }
    return NULL;
}

struct node *mount__links_prepare_removal(const struct request *r, uint64_t *name)
{
    struct node *n = losing_file(r);
    if (!n) return NULL;
    n->removal = (struct name_removal){0}; /* This caller has the inode lock, so the previous one has finished. */
    *name = mount__dentry_hash(removed_name(r));
    return n->links > 1 && n->permissions.doubted ? n : NULL;
}

void mount__links_before_removal(const struct request *r)
{
    struct node *n = losing_file(r);
    if (!n) return;
    if (n->permissions.doubted && n->links > 1) note_risk(r->m, n);
    n->removal = (struct name_removal){.pending = true,
                                       .before = n->links,
                                       .thread = fuse_req_ctx(r->req)->pid,
                                       .name = mount__dentry_hash(removed_name(r))};
}

static void move_special_names(const struct request *r)
{
    struct dentries *special = &r->m->nodes.special;
    uint64_t source = mount__dentry_set(special, buf_slice(&r->dentry[0]), 0);
    if (r->call.op.code != KV_RENAME) return;
    uint64_t target = mount__dentry_set(special, buf_slice(&r->dentry[1]), source);
    if (r->call.op.flags & FS_RENAME_EXCHANGE) mount__dentry_set(special, buf_slice(&r->dentry[0]), target);
}

void mount__links_after_removal(const struct request *r)
{
    struct node *n = losing_file(r);
    if (n && n->removal.before) n->links = (uint32_t)min_u64(n->links, n->removal.before - 1);
    move_special_names(r);
}

static bool is_in_flight(const struct mount *m, const struct name_removal *removal)
{
    list_for_each(link, &m->active)
    {
        struct slice name = removed_name(container_of(link, struct request, link));
        if (name.n && mount__dentry_hash(name) == removal->name) return true;
    }
    return false;
}

/* The thread does not sleep between getting its reply and changing the count. LINK and SETATTR need the inode lock. */
static bool has_finished(const struct request *r, struct name_removal *removal)
{
    uint64_t now = proc_clock();
    if (r->call.op.code == KV_LINK || r->call.op.code == KV_SETATTR) return true;
    if (!removal->deadline && is_in_flight(r->m, removal)) return false;
    if (!removal->deadline) removal->deadline = now + SCHEDULED_NS;
    if (now >= removal->deadline) return true;
    return removal->thread && (removal->thread == fuse_req_ctx(r->req)->pid || !proc_is_runnable(removal->thread));
}

uint32_t mount__links_to_install(const struct request *r, const struct fs_attr *attr)
{
    struct node *n = mount__node_find(r->m, attr->ino);
    if (!n || !n->removal.pending || attr->nlink == 0) return attr->nlink;
    if (has_finished(r, &n->removal)) n->removal = (struct name_removal){0};
    return attr->nlink + n->removal.pending;
}
