/* pages.c - decides when the kernel's pages or size of a file must be refreshed. */
#include "mount/kernel/pages.h"

struct refresh pages__plan(const struct pages *p, const struct fs_attr *attr, bool needs_size)
{
    /* Only a reply can reduce the size, so it must not be ignored. The kernel drops the pages when it applies it. */
    if (attr->size < p->size) return (struct refresh){.reload = needs_size};
    bool drop = pages__stale(p, attr);
    return (struct refresh){
        .drop = drop, .raise = (drop || needs_size) && attr->size > p->size_min, .reload = needs_size && p->oversize};
}

struct refresh pages__plan_for_readers(const struct pages *p, const struct fs_attr *attr, bool needs_size)
{
    struct refresh plan = pages__plan(p, attr, needs_size);
    if (attr->size >= p->size) plan.raise |= pages__would_grow(p, attr);
    plan.drop |= plan.raise; /* A page can be newer than the attributes, and from a shorter file. */
    return plan;
}

struct refresh pages__plan_for_lock(const struct pages *p, const struct fs_attr *attr)
{
    const bool raise = attr->size >= p->size && pages__would_grow(p, attr);
    return (struct refresh){.drop = raise || pages__stale(p, attr), .raise = raise};
}

void pages__reported(struct pages *p, const struct fs_attr *attr)
{
    if (!p->known) p->size_min = attr->size;
    if (!pages__cached(p)) p->version = attr->version;
    if (attr->size < p->size) p->oversize = true;
    pages__cut(p, attr->size);
    p->size = attr->size;
    p->known = true;
}

void pages__dropped(struct pages *p, uint64_t fills, uint64_t version)
{
    p->dropped = max_u64(p->dropped, fills);
    p->version = version;
}

void pages__written(struct pages *p, uint64_t version)
{
    if (version == p->version + 1) p->version = version;
}

void pages__grown(struct pages *p, uint64_t end)
{
    p->size = max_u64(p->size, end);
    p->size_min = max_u64(p->size_min, end);
}

void pages__cut(struct pages *p, uint64_t end)
{
    pages__short_read(p, end);
    p->size = min_u64(p->size, end);
}

void pages__short_read(struct pages *p, uint64_t end)
{
    if (end < p->size) p->shrinks++;
    p->size_min = min_u64(p->size_min, end);
}
