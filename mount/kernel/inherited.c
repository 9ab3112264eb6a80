/* inherited.c - see inherited.h. */
#include "mount/kernel/inherited.h"

#include <stdlib.h>

#include "mount/caller/thread.h"

struct search {
    pid_t thread;
    dev_t device;
    struct buf inodes;
    struct list waiting;
    inherited_fn *found;
};

static int run_search(const void *search)
{
    struct search *s = (struct search *)search;
    thread__list_mapped(s->thread, s->device, &s->inodes);
    return 0;
}

static void on_searched(struct mount *m, const struct notice *notice)
{
    struct search *s = (struct search *)notice->arg;
    if (!list_empty(&s->waiting))
        s->found(container_of(list_pop_front(&s->waiting), struct request, parked), buf_slice(&s->inodes));
    buf_free(&s->inodes);
    free(s);
}

void mount__inherited_search(struct request *r, inherited_fn *found)
{
    struct search *s = xmalloc(sizeof *s);
    *s = (struct search){.thread = fuse_req_ctx(r->req)->pid, .device = r->m->device, .found = found};
    list_init(&s->waiting);
    mount__park(r, &s->waiting);
    mount__notify(r->m, &(struct notice){.run = run_search, .arg = s, .done = on_searched});
}
