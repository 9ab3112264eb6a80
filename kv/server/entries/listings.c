/* listings.c - see listings.h.
 *
 * Reads finish in the order of their arrival, so that few large results exist at a time. Every second slice goes to a
 * read that has had only a few, so that a short one does not wait for the long ones.
 *
 * A read runs on a retained root of the map. Smaller pages would no longer show a single moment. */
#include "kv/server/entries/listings.h"

#include <stdlib.h>

#include "kv/store/entries/entries.h"

#define PAUSE_NS   (NS_PER_MS / 20) /* The loop handles its other events meanwhile. */
#define FEW_SLICES 4U

struct listing {
    struct list link;
    struct kv__query *query;
    struct kv__reading *reading;
    struct kv__result *result; /* once it is ready */
    unsigned slices;
};

struct kv__listings {
    struct clock *clock;
    void (*resume)(struct kv__query *q);
    struct list running, resumed;
    struct timer timer;
    bool is_scheduled, prefers_short;
};

static struct listing *listing_of(struct list *link) { return container_of(link, struct listing, link); }

static struct listing *find(const struct kv__listings *all, const struct kv__query *q)
{
    if (q->op.code != KV_ENTRY_READ) return NULL;
    list_for_each(link, &all->resumed) if (listing_of(link)->query == q) return listing_of(link);
    list_for_each(link, &all->running) if (listing_of(link)->query == q) return listing_of(link);
    return NULL;
}

static void schedule(struct kv__listings *all)
{
    if (all->is_scheduled || list_empty(&all->running)) return;
    all->is_scheduled = true;
    clock_arm(all->clock, &all->timer, clock_now(all->clock) + PAUSE_NS);
}

/* A client that does not take its replies gets no further results. */
static bool has_result_waiting(const struct kv__listings *all, const struct kv__conn *c)
{
    list_for_each(link, &all->resumed) if (listing_of(link)->query->conn == c) return true;
    return false;
}

static struct listing *choose(struct kv__listings *all)
{
    struct listing *oldest = NULL;
    all->prefers_short = !all->prefers_short;
    list_for_each(link, &all->running)
    {
        struct listing *l = listing_of(link);
        if (has_result_waiting(all, l->query->conn)) continue;
        if (!all->prefers_short || l->slices < FEW_SLICES) return l;
        if (!oldest) oldest = l;
    }
    return oldest;
}

static void run_slice(struct timer *timer)
{
    struct kv__listings *all = timer->arg;
    struct listing *l = choose(all);
    all->is_scheduled = false;
    if (!l) return;
    bool is_wanted = l->query->conn->conn != NULL;
    if (is_wanted) l->result = kv__reading_continue(l->reading);
    l->slices++;
    schedule(all);
    if (is_wanted && !l->result) return;
    if (l->result) l->query->want = l->result->data.n;
    list_remove(&l->link);
    list_push_back(&all->resumed, &l->link);
    all->resume(l->query);
}

void kv__listings_start(struct kv__listings *all, struct kv__query *q, struct kv__result *res)
{
    struct kv__reading *reading = kv__reading_start(q->server->store, &q->op, res);
    if (!reading) return;
    struct listing *l = xmalloc(sizeof *l);
    *l = (struct listing){.query = q, .reading = reading};
    list_push_back(&all->running, &l->link);
    schedule(all);
}

bool kv__listings_have(const struct kv__listings *all, const struct kv__query *q) { return find(all, q) != NULL; }

void kv__listings_collect(struct kv__listings *all, const struct kv__query *q, struct kv__result *res)
{
    struct listing *l = find(all, q);
    check(l && l->result);
    kv__result_free(res);
    *res = *l->result;
    *l->result = (struct kv__result){0};
    kv__listings_forget(all, q);
}

void kv__listings_forget(struct kv__listings *all, const struct kv__query *q)
{
    struct listing *l = find(all, q);
    if (!l) return;
    list_remove(&l->link);
    kv__reading_free(l->reading);
    free(l);
    schedule(all);
}

struct kv__listings *kv__listings_new(struct clock *clock, void (*resume)(struct kv__query *q))
{
    struct kv__listings *all = xmalloc(sizeof *all);
    *all = (struct kv__listings){.clock = clock, .resume = resume, .timer = {.fire = run_slice, .arg = all}};
    list_init(&all->running);
    list_init(&all->resumed);
    return all;
}

void kv__listings_free(struct kv__listings *all)
{
    check(list_empty(&all->running) && list_empty(&all->resumed));
    clock_disarm(all->clock, &all->timer);
    free(all);
}
