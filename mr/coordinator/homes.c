/* homes.c - the directories that hold map outputs, and who serves them when their worker is gone (state.h).
 *
 * No message can prove that a worker is dead, but the lock on its directory can. Another worker on that machine
 * takes the lock and serves the map outputs in place. It adopts only the same user's `quorumfs-mr-*` directories,
 * never through a symbolic link. Outputs that nobody offers within half of `--worker-timeout` plus three seconds are
 * produced again. */
#include <stdlib.h>

#include "mr/coordinator/state.h"
#include "mr/job/msg.h"
#include "mr/util.h"

/* Where p says that it has outputs. */
struct home *mr__home_of(struct coord *c, struct peer *p, char *dir)
{
    list_for_each(it, &c->homes)
    {
        struct home *h = container_of(it, struct home, link);
        if (strcmp(h->dir, dir) != 0 || (h->keeper && h->keeper != p) || strcmp(h->host, p->host) != 0) continue;
        free(dir);
        h->keeper = p;
        return h;
    }
    struct home *h = xcalloc(1, sizeof *h);
    *h = (struct home){.host = str_printf("%s", p->host), .dir = dir, .keeper = p};
    list_push_back(&c->homes, &h->link);
    return h;
}

bool mr__home_needed(const struct coord *c, const struct home *h)
{
    size_t m = 0;
    while (m < c->run->plan.splits_n && c->held_in[m] != h) m++;
    return m < c->run->plan.splits_n;
}

/* Whoever could have it has been asked. What is awaited of it still is made again. */
void mr__home_abandon(struct coord *c, const struct home *h)
{
    for (uint32_t m = 0; m < c->run->plan.splits_n; m++)
        if (c->held_in[m] == h)
            mr__coord_step(c, (struct sched_event){.kind = SCHED_UNCLAIMED, .task = m, .attempt = c->held_attempt[m]});
}

static void ask(struct home *h, struct peer *p)
{
    SCOPED_BUF b = {0};
    h->asked = p;
    h->ask_again = false;
    put_slice16(&b, slice_str(h->dir));
    mr__coord_send(p, MR_ADOPT, &b);
}

/* A worker with the same host may reach it; it will see for itself. On our own there will be a new one. */
void mr__home_find_keeper(struct coord *c, struct home *h)
{
    if (h->keeper || h->asked || !mr__home_needed(c, h)) return;
    list_for_each(it, &c->peers)
    {
        struct peer *p = container_of(it, struct peer, link);
        if (!p->joined || p->dismissed || strcmp(p->host, h->host) != 0) continue;
        ask(h, p);
        return;
    }
    if (!c->wanted || strcmp(h->host, c->host) != 0) mr__home_abandon(c, h);
}

void mr__homes_find_keepers(struct coord *c)
{
    list_for_each(it, &c->homes)
    {
        if (c->state == WORKING) mr__home_find_keeper(c, container_of(it, struct home, link));
    }
}

void mr__home_free(struct home *h)
{
    list_remove(&h->link);
    free(h->host);
    free(h->dir);
    free(h);
}

void mr__homes_free(struct coord *c, bool all)
{
    list_for_each_safe(it, next, &c->homes)
    {
        struct home *h = container_of(it, struct home, link);
        if (all || (!h->keeper && !h->asked && !mr__home_needed(c, h))) mr__home_free(h);
    }
}

/* Before it is told to the scheduler. */
void mr__homes_forget_keeper(struct coord *c, const struct peer *p)
{
    list_for_each(it, &c->homes)
    {
        struct home *h = container_of(it, struct home, link);
        if (h->asked == p) h->asked = NULL;
        if (h->keeper != p) continue;
        h->keeper = NULL;
        h->ask_again = h->asked != NULL;
    }
}
