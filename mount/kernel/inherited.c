/* inherited.c - see inherited.h. */
#include "mount/kernel/inherited.h"

#include <stdlib.h>

#include "mount/caller/thread.h"

struct search {
    struct mapped_files mapped;
    dev_t device;
    struct list waiting;
    inherited_fn *found;
    mapped_files_fn *examined;
};

static int run_search(const void *search)
{
    struct search *s = (struct search *)search;
    s->mapped.is_hidden = !thread__list_mapped(s->mapped.thread, s->device, &s->mapped.inodes);
    return 0;
}

static void on_searched(struct mount *m, const struct notice *notice)
{
    struct search *s = (struct search *)notice->arg;
    if (s->examined) s->examined(m, &s->mapped);
    if (!list_empty(&s->waiting))
        s->found(container_of(list_pop_front(&s->waiting), struct request, parked), &s->mapped);
    buf_free(&s->mapped.inodes);
    free(s);
}

static struct search *start(struct mount *m, pid_t thread)
{
    struct search *s = xmalloc(sizeof *s);
    *s = (struct search){.mapped.thread = thread, .device = m->device};
    list_init(&s->waiting);
    mount__notify(m, &(struct notice){.run = run_search, .arg = s, .done = on_searched});
    return s;
}

void mount__inherited_search(struct request *r, inherited_fn *found)
{
    struct search *s = start(r->m, fuse_req_ctx(r->req)->pid);
    s->found = found;
    mount__park(r, &s->waiting);
}

void mount__inherited_examine(struct mount *m, pid_t thread, mapped_files_fn *examined)
{
    start(m, thread)->examined = examined;
}
