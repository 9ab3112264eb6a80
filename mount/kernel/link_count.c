/* link_count.c - see link_count.h. */
#include "mount/kernel/link_count.h"

enum removal_state link_count__removal(const struct link_count *c)
{
    if (!c->removal.name) return REMOVAL_NONE;
    if (c->removal.before == 0) return REMOVAL_UNCOUNTED;
    return c->removal.before == 1 ? REMOVAL_OF_LAST : REMOVAL_OF_SPARE;
}

/* Another client may have added this name, so that the count stays 1 although the kernel removes its only name. */
void link_count__found(struct link_count *c, uint64_t name)
{
    enum removal_state state = link_count__removal(c);
    if ((state == REMOVAL_OF_LAST || state == REMOVAL_UNCOUNTED) && name != c->removal.name) c->least = 0;
}

bool link_count__seen(struct link_count *c, uint32_t count, bool doubted)
{
    enum removal_state state = link_count__removal(c);
    bool has_risen = count > c->least;
    if (state == REMOVAL_NONE && c->least && !doubted) c->miscounts &= (uint8_t)~MISCOUNT_ZERO;
    if (state == REMOVAL_OF_LAST && has_risen) c->removal.before = 2;
    c->least = count;
    return has_risen;
}

uint32_t link_count__to_install(struct link_count *c, uint32_t count)
{
    enum removal_state state = link_count__removal(c);
    if (count == 0 || state == REMOVAL_NONE || state == REMOVAL_OF_LAST) return count;
    c->miscounts |= MISCOUNT_EXCESS;
    return count + 1;
}

bool link_count__checks_removal(const struct link_count *c, bool doubted)
{
    return c->least > 1 ? doubted : c->miscounts & MISCOUNT_EXCESS;
}

bool link_count__checks_link(const struct link_count *c, bool doubted)
{
    return doubted && c->miscounts & MISCOUNT_ZERO;
}

void link_count__begin_removal(struct link_count *c, struct name_removal removal, bool doubted)
{
    check(link_count__removal(c) == REMOVAL_NONE);
    if (c->least <= 1 || doubted) c->miscounts |= MISCOUNT_ZERO;
    c->removal = removal;
    c->removal.before = c->least;
}

void link_count__removed(struct link_count *c)
{
    if (c->removal.before) c->least = (uint32_t)min_u64(c->least, c->removal.before - 1);
}

void link_count__end_removal(struct link_count *c) { c->removal = (struct name_removal){0}; }
