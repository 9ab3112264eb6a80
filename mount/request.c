/* request.c - allocates and ends requests. */
#include "mount/state.h"

#include <stdlib.h>

#define FREE_MAX 256u

struct request *mount__request_new(fuse_req_t req, enum kv_code code, uint64_t ino)
{
    struct mount *m = fuse_req_userdata(req);
    struct list *l = list_pop_front(&m->free);
    struct request *r = l ? container_of(l, struct request, link) : xmalloc(sizeof(*r));
    if (l) m->nfree--;
    *r = (struct request){.m = m, .req = req, .call.op = {.code = code, .ino = ino}};
    list_push_back(&m->active, &r->link);
    list_init(&r->parked);
    list_init(&r->resolving);
    m->nactive++;
    mount__stats_begin(r);
    return r;
}

void mount__end(struct request *r)
{
    struct mount *m = r->m;
    check(list_empty(&r->parked));
    mount__names_end_change(r);
    bool resolved = !list_empty(&r->resolving);
    list_remove(&r->resolving);
    if (r->lookup_slot) mount__slot_free(&m->ledger, r->lookup_slot);
    struct slot *mapping = r->mapping_slot ? mount__slot_find(&m->ledger, r->mapping_slot) : NULL;
    if (mapping) mapping->page_writes--;
    buf_free(&r->dentry[0]);
    buf_free(&r->dentry[1]);
    buf_free(&r->data);
    list_remove(&r->link);
    clock_disarm(m->clock, &r->interrupt.timer);
    clock_disarm(m->clock, &r->delay.timer);
    clock_disarm(m->clock, &r->quickstat.timer);
    m->nactive--;
    mount__stats_end(r);
    if (m->nfree >= FREE_MAX) {
        free(r);
    } else {
        list_push_front(&m->free, &r->link);
        m->nfree++;
    }
    if (resolved) mount__owed_go_on(m);
}

void mount__requests_init(struct mount *m)
{
    list_init(&m->active);
    list_init(&m->free);
    list_init(&m->resolving);
    list_init(&m->dirs);
    list_init(&m->handles);
}

void mount__requests_free(struct mount *m)
{
    check(m->nactive == 0);
    for (struct list *l; (l = list_pop_front(&m->free));) free(container_of(l, struct request, link));
}
