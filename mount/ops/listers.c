/* listers.c - see listers.h. A thread displaces another that has the same slot. */
#include "mount/ops/listers.h"

static unsigned slot_of(pid_t thread) { return (unsigned)thread % LISTERS_MAX; }

static bool is_current(const struct lister *l, pid_t thread, uint64_t now)
{
    return thread && l->thread == thread && now - l->active_at < LISTER_MEMORY_NS;
}

void listers__listed(struct listers *all, pid_t thread, uint64_t dir, uint64_t now)
{
    struct lister *l = &all->slots[slot_of(thread)];
    unsigned lookups = is_current(l, thread, now) ? l->lookups : 0;
    *l = (struct lister){.thread = thread, .lookups = lookups, .dir = dir, .active_at = now};
}

void listers__found_file(struct listers *all, pid_t thread, uint64_t dir, uint64_t now)
{
    struct lister *l = &all->slots[slot_of(thread)];
    if (l->thread != thread || l->dir != dir) return;
    l->lookups += l->lookups < LISTER_LOOKUPS;
    l->active_at = now;
}

void listers__removed_file(struct listers *all, pid_t thread)
{
    struct lister *l = &all->slots[slot_of(thread)];
    if (l->thread == thread) l->lookups = 0;
}

bool listers__examines(const struct listers *all, pid_t thread, uint64_t now)
{
    const struct lister *l = &all->slots[slot_of(thread)];
    return is_current(l, thread, now) && l->lookups == LISTER_LOOKUPS;
}
