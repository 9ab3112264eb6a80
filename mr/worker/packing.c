/* packing.c - see packing.h. */
#include "mr/worker/packing.h"

/* On a fast link, one window in so many starts with a compressed sample, because the last one may have been slowed. */
#define SAMPLE_EVERY 4u

static bool is_faster(struct packing_speed a, struct packing_speed b)
{
    return (double)a.bytes * (double)b.ns > (double)b.bytes * (double)a.ns;
}

static void decide(struct packing *p, uint64_t now)
{
    /* Connections that share the link wait side by side, so their waits can add up to more than has passed. */
    p->link.ns = min_u64(p->link.ns, now - p->began);
    p->link_is_faster = is_faster(p->link, p->packer);
    p->windows++;
    if (!p->link_is_faster || p->windows % SAMPLE_EVERY == 0) p->packer = (struct packing_speed){0};
    p->link = (struct packing_speed){0};
    p->served = 0;
}

bool mr__packing_next(struct packing *p, uint64_t bytes, uint64_t now)
{
    check(now >= p->began);
    if (p->served >= MR_PACKING_WINDOW) decide(p, now);
    if (!p->served) p->began = now;
    p->served += bytes;
    return !p->link_is_faster || p->packer.bytes < MR_PACKING_SAMPLE;
}

void mr__packing_packed(struct packing *p, uint64_t bytes, uint64_t ns)
{
    p->packer.bytes += bytes;
    p->packer.ns += ns;
}

void mr__packing_delivered(struct packing *p, uint64_t bytes, uint64_t ns)
{
    p->link.bytes += bytes;
    p->link.ns += ns;
}
