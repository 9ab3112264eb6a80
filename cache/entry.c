/* entry.c - the table of inodes that the mount has used recently, with or without a lease. */
#include "cache/state.h"

#include <stdio.h>
#include <stdlib.h>

#define FIRST_BUCKETS 256u
#define ENTRY_BYTES   (sizeof(struct entry) + 64) /* with its bucket and allocator headers */

static struct entry **bucket_of(const struct entries *table, uint64_t ino)
{
    return &table->buckets[hash_mix(ino) & (table->nbuckets - 1)];
}

static void link_entry(struct entries *table, struct entry *e)
{
    struct entry **bucket = bucket_of(table, e->ino);
    e->next = *bucket;
    *bucket = e;
}

static void resize(struct entries *table, size_t nbuckets)
{
    free(table->buckets);
    table->buckets = xcalloc(nbuckets, sizeof(struct entry *));
    table->nbuckets = nbuckets;
    list_for_each(link, &table->lru) link_entry(table, container_of(link, struct entry, lru));
}

void cache__entries_init(struct entries *table)
{
    list_init(&table->lru);
    resize(table, FIRST_BUCKETS);
}

void cache__entries_free(struct entries *table)
{
    list_for_each_safe(link, next, &table->lru) cache__entry_free(table, container_of(link, struct entry, lru));
    free(table->buckets);
}

struct entry *cache__find(const struct cache *c, uint64_t ino)
{
    struct entry *e = *bucket_of(&c->entries, ino);
    while (e && e->ino != ino) e = e->next;
    return e;
}

static struct entry *entry_new(struct entries *table, uint64_t ino)
{
    struct entry *e = xcalloc(1, sizeof *e);
    e->ino = ino;
    list_init(&e->lru);
    list_init(&e->aging);
    list_init(&e->children);
    list_init(&e->sibling);
    list_init(&e->loan.link);
    list_init(&e->scan.link);
    if (++table->count > table->nbuckets) resize(table, 2 * table->nbuckets);
    link_entry(table, e);
    table->bytes += ENTRY_BYTES;
    return e;
}

struct entry *cache__entry(struct cache *c, uint64_t ino)
{
    struct entry *e = cache__find(c, ino);
    if (!e) e = entry_new(&c->entries, ino);
    e->used = c->now;
    list_remove(&e->lru);
    list_push_back(&c->entries.lru, &e->lru);
    return e;
}

static void free_name(struct entries *table, struct entry *e)
{
    if (e->name) table->bytes -= strlen(e->name);
    free(e->name);
}

void cache__entry_free(struct entries *table, struct entry *e)
{
    struct entry **at = bucket_of(table, e->ino);
    while (*at != e) at = &(*at)->next;
    *at = e->next;
    list_remove(&e->lru);
    list_remove(&e->aging);
    list_remove(&e->sibling);
    while (!list_empty(&e->children)) list_remove(e->children.next);
    list_remove(&e->loan.link);
    list_remove(&e->scan.link);
    if (e->listing) buf_free(&e->listing->order.children);
    free(e->listing);
    table->count--;
    table->bytes -= ENTRY_BYTES + cache__new_files_bytes(e->new_files);
    cache__new_files_free(e->new_files);
    free_name(table, e);
    free(e);
}

void cache__set_parent(struct cache *c, struct entry *e, uint64_t parent)
{
    if (e->parent == parent && !list_empty(&e->sibling)) return;
    struct entry *dir = cache__find(c, parent);
    if (e->parent != parent) cache__end_new(c, e);
    e->parent = parent;
    list_remove(&e->sibling);
    if (dir) list_push_back(&dir->children, &e->sibling);
}

void cache__seen_at(struct cache *c, struct entry *e, uint64_t parent, struct slice name)
{
    if (name.n == 0 || cache__is_dots(name)) return;
    cache__set_parent(c, e, parent);
    if (e->name && slice_eq(slice_str(e->name), name)) return;
    cache__end_new(c, e);
    free_name(&c->entries, e);
    e->name = memcpy(xcalloc(name.n + 1, 1), name.p, name.n);
    c->entries.bytes += strlen(e->name);
}

struct cache_new_files *cache__new_among(const struct cache *c, const struct entry *e)
{
    const struct entry *dir = e->level == KV_LEASE_EXCLUSIVE && e->name ? cache__find(c, e->parent) : NULL;
    return dir && cache__new_files_find(dir->new_files, slice_str(e->name)) == e->ino ? dir->new_files : NULL;
}

struct entry *cache__find_new(const struct cache *c, uint64_t dir, struct slice name)
{
    const struct entry *parent = cache__find(c, dir);
    uint64_t ino = parent ? cache__new_files_find(parent->new_files, name) : 0;
    struct entry *e = ino ? cache__find(c, ino) : NULL;
    check(!ino || (e && cache__new_among(c, e) == parent->new_files));
    return e;
}

void cache__begin_new(struct cache *c, const struct entry *e)
{
    struct entry *dir = cache__entry(c, e->parent);
    check(e->level == KV_LEASE_EXCLUSIVE && e->name);
    c->entries.bytes -= cache__new_files_bytes(dir->new_files);
    cache__new_files_add(&dir->new_files, slice_str(e->name), e->ino);
    c->entries.bytes += cache__new_files_bytes(dir->new_files);
}

void cache__end_new(struct cache *c, const struct entry *e)
{
    struct cache_new_files *files = e ? cache__new_among(c, e) : NULL;
    if (!files) return;
    c->entries.bytes -= cache__new_files_bytes(files);
    cache__new_files_remove(files, slice_str(e->name));
    c->entries.bytes += cache__new_files_bytes(files);
}

uint64_t cache__locate(const struct cache *c, uint64_t ino, char name[FS_NAME_MAX + 1])
{
    const struct entry *e = cache__find(c, ino);
    const struct cache_hooks *hooks = &c->config.hooks;
    if (!e || !e->name) return hooks->locate ? hooks->locate(hooks->arg, ino, name) : 0;
    snprintf(name, FS_NAME_MAX + 1, "%s", e->name);
    return e->parent;
}

bool cache__path_prepend(const char *out, char **start, const char *name)
{
    struct slice text = slice_str(name);
    if (text.n + 2 > (size_t)(*start - out)) return false;
    *start -= text.n + 1;
    **start = '/';
    memcpy(*start + 1, text.p, text.n);
    return true;
}

const char *cache__path(const struct cache *c, uint64_t ino, char *out, size_t size)
{
    char name[FS_NAME_MAX + 1];
    char *start = out + size - 1;
    *start = '\0';
    while (ino && ino != c->root) {
        ino = cache__locate(c, ino, name);
        if (ino && !cache__path_prepend(out, &start, name)) ino = 0;
    }
    if (!ino) *--start = '?';
    return *start ? start : "/";
}

/* Returns an empty name, which leads to no inode, if the replica's entry may be outdated. */
static struct slice if_current(const struct cache *c, uint64_t ino, struct slice name)
{
    const struct entry *dir = name.n ? cache__find(c, ino) : NULL;
    bool outdated = dir && dir->listing && !cache__is_dots(name) && !cache__knows_name(c, dir, name, NULL);
    return outdated ? slice_str("") : name;
}

static void add_to_footprint(void *ctx, uint64_t ino, enum kv_access access)
{
    struct footprint *f = ctx;
    check(f->n < FOOTPRINT_MAX);
    f->entry[f->n] = cache__entry(f->cache, ino);
    f->access[f->n++] = access;
}

struct footprint cache__footprint(struct cache *c, const struct kv_op *op)
{
    struct footprint f = {.cache = c};
    struct kv_op known = *op;
    known.name = if_current(c, op->ino, op->name);
    known.name2 = if_current(c, op->ino2, op->name2);
    if (op->code != KV_GET) kv_footprint(c->fs, &known, add_to_footprint, &f);
    return f;
}

uint32_t cache__burst(struct burst *burst, uint64_t now, uint64_t window)
{
    if (now - burst->since > window) *burst = (struct burst){.since = now};
    return ++burst->count;
}
