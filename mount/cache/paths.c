/* paths.c - see paths.h. */
#include "mount/cache/request.h"

#include <sys/stat.h>

#define CHILDREN_MAX 1024u /* bounds the work of a recall; a lookup names any other child */
/* Only the leader's attributes show that a directory has become quiet (base/contention.h). After so many queries that a
 * full lease would have saved, a permission check therefore goes to the leader too. */
#define PROBE_MISSES 8u

/* ---- names ---- */

static bool changes_name(const struct list *requests, uint64_t dir, struct slice name)
{
    list_for_each(link, requests)
    {
        const struct request *r = request_of(link);
        if (!r->latched.n) continue;
        if (r->op.ino == dir && slice_eq(r->op.name, name)) return true;
        if (r->op.ino2 == dir && slice_eq(r->op.name2, name)) return true;
    }
    return false;
}

void cache__protect_name(struct cache *c, struct entry *e)
{
    const struct slice name = slice_str(e->name);
    if (!cache__has_lease(e) || cache__is_named(c, e)) return;
    if (changes_name(&c->requests.sent, e->parent, name) || changes_name(&c->requests.draining, e->parent, name))
        return;
    cache__name(c, e);
}

void cache__protect_children(struct cache *c, const struct entry *dir)
{
    struct list *link = dir->children.prev;
    for (unsigned n = 0; n < CHILDREN_MAX && link != &dir->children; n++, link = link->prev) {
        struct entry *e = container_of(link, struct entry, sibling);
        if (cache__has_lease(e) && cache__is_listed_in(c, dir, e)) cache__protect_name(c, e);
    }
}

bool cache__is_changed_here(const struct cache *c, const struct entry *dir)
{
    return dir->path.own_change && c->now - dir->path.own_change < NS_PER_S;
}

/* ---- the leader's replies ---- */

/* Only a lease vouches for permissions, so those of the reply are ignored. */
static void note_attributes(struct cache_passage *passage, const struct fs_attr *attr)
{
    struct fs_attr *own = &passage->attr;
    if (attr->ctime <= own->ctime) {
        passage->misses = (unsigned)min_u64(passage->misses, PROBE_MISSES - 1);
        return;
    }
    passage->misses = 0;
    own->atime = attr->atime;
    own->mtime = attr->mtime;
    own->ctime = attr->ctime;
    own->size = attr->size;
    own->nlink = attr->nlink;
    own->version = attr->version;
}

void cache__paths_learn(struct cache *c, const struct kv_op *op, const struct kv_reply *reply, uint64_t asked_at)
{
    const struct entry *dir = op->code == KV_LOOKUP || op->code == KV_READDIR ? cache__find(c, op->ino) : NULL;
    if (dir && dir->path.passage) dir->path.passage->misses++;
    const bool has_attributes = reply->status >= 0 && (op->code == KV_LOOKUP || op->code == KV_GETATTR);
    struct entry *e = has_attributes ? cache__find(c, reply->attr.ino) : NULL;
    if (!e) return;
    if (e->path.passage && !e->path.latches) note_attributes(e->path.passage, &reply->attr);
    if (op->code == KV_LOOKUP && op->name.n && !cache__is_dots(op->name) && e->path.since < asked_at)
        cache__protect_name(c, e);
}

/* ---- passages ---- */

void cache__keep_passage(struct cache *c, struct entry *e)
{
    struct fs_attr attr;
    struct slice acl;
    if (fs_getattr(c->fs, e->ino, &attr) || !S_ISDIR(attr.mode)) return;
    check(cache__has_lease(e) && e->held >= KV_LEASE_NAME);
    if (fs_getxattr(c->fs, e->ino, slice_str(FS_XATTR_ACL_ACCESS), &acl)) acl = slice_str("");
    struct cache_passage *passage = xmalloc(sizeof *passage + acl.n);
    *passage = (struct cache_passage){.attr = attr, .acl_bytes = acl.n};
    memcpy(passage->acl, acl.p, acl.n);
    cache__set_passage(&c->entries, e, passage);
}

bool cache__passage_covers(const struct cache_passage *passage, const struct kv_op *op)
{
    if (op->code == KV_GETXATTR) return slice_eq(op->name, slice_str(FS_XATTR_ACL_ACCESS));
    if (!cache_is_walk(op)) return false;
    return op->code == KV_LOOKUP || passage->misses < PROBE_MISSES;
}

struct kv_reply cache__passage_reply(const struct cache_passage *passage, const struct kv_op *op)
{
    if (op->code != KV_GETXATTR) return (struct kv_reply){.attr = passage->attr};
    if (!passage->acl_bytes) return (struct kv_reply){.status = -ENODATA};
    return (struct kv_reply){.data = slice_of(passage->acl, passage->acl_bytes)};
}

bool cache_has_passage(const struct cache *c, uint64_t ino)
{
    const struct entry *e = cache__find(c, ino);
    return e && e->path.passage;
}
