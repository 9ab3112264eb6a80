/* postponed.c - see postponed.h. */
#include "mount/inotify/postponed.h"

#include <stdlib.h>

#include "mount/inotify/plan.h"

#define RETRY_MIN_NS (50 * NS_PER_MS)
#define RETRY_MAX_NS (10 * NS_PER_S)

struct entry {
    struct list link;
    struct postponed_change item;
    uint64_t due;
    char names[2][FS_NAME_MAX];
};

struct postponed {
    struct list entries;
    size_t count;
    struct entry *taken;
};

static struct entry *entry_of(struct list *link) { return container_of(link, struct entry, link); }

struct postponed *postponed__new(void)
{
    struct postponed *p = xcalloc(1, sizeof *p);
    list_init(&p->entries);
    return p;
}

void postponed__free(struct postponed *p)
{
    list_for_each_safe(l, next, &p->entries) free(entry_of(l));
    free(p->taken);
    free(p);
}

size_t postponed__count(const struct postponed *p) { return p->count; }

static void keep_name(struct slice *name, char *storage)
{
    check(name->n <= FS_NAME_MAX);
    if (name->n) *name = slice_of(memcpy(storage, name->p, name->n), name->n);
}

bool postponed__add(struct postponed *p, struct postponed_change item, uint64_t now)
{
    if (p->count == POSTPONED_MAX) return false;
    struct entry *e = xmalloc(sizeof *e);
    *e = (struct entry){.item = item, .due = now + min_u64(RETRY_MIN_NS + (now - item.since) / 8, RETRY_MAX_NS)};
    e->item.change.next = (struct kv_feed_cursor){0};
    keep_name(&e->item.change.at.name, e->names[0]);
    keep_name(&e->item.change.to.name, e->names[1]);
    list_push_back(&p->entries, &e->link);
    p->count++;
    return true;
}

static struct entry *detach(struct postponed *p, struct list *link)
{
    list_remove(link);
    p->count--;
    return entry_of(link);
}

static bool take(struct postponed *p, struct list *link, struct postponed_change *out)
{
    free(p->taken);
    p->taken = detach(p, link);
    *out = p->taken->item;
    return true;
}

bool postponed__take_due(struct postponed *p, uint64_t now, struct postponed_change *out)
{
    list_for_each(l, &p->entries)
    {
        if (entry_of(l)->due <= now) return take(p, l, out);
    }
    return false;
}

static bool is_same(struct kv_entry_name a, struct kv_entry_name b)
{
    return a.dir && a.dir == b.dir && slice_eq(a.name, b.name);
}

static bool uses(const struct kv_change *change, struct kv_entry_name name)
{
    return is_same(change->at, name) || is_same(change->to, name);
}

bool postponed__take_before(struct postponed *p, const struct kv_change *next, struct postponed_change *out)
{
    if (!plan__changes_names(next)) return false;
    list_for_each(l, &p->entries)
    {
        const struct kv_change *change = &entry_of(l)->item.change;
        if (uses(change, next->at) || uses(change, next->to)) return take(p, l, out);
    }
    return false;
}

void postponed__supersede(struct postponed *p, struct kv_entry_name name)
{
    list_for_each_safe(l, next, &p->entries)
    {
        struct kv_change *change = &entry_of(l)->item.change;
        if (!uses(change, name)) continue;
        if (change->kind == KV_CHANGE_MOVED)
            *change = is_same(change->at, name) ? plan__arrival(change) : plan__departure(change);
        else
            free(detach(p, l));
    }
}
