/* bulk.c - see bulk.h. */
#include "kv/server/batches.h"
#include "kv/server/data/stage.h"

static struct kv__pending *first_of(const struct list *batches)
{
    return list_empty(batches) ? NULL : container_of(batches->next, struct kv__pending, link);
}

bool kv__bulk_holds(const struct kv_server *s, const struct kv__conn *c)
{
    return c->last_bulk > s->batches->bulk.released;
}

struct list *kv__bulk_route(struct kv_server *s, struct kv__conn *c, size_t bytes, bool staged)
{
    /* The leader may revoke a lease or end a session, which must not overtake changes that it has already received. */
    bool follows = c ? kv__bulk_holds(s, c) : !list_empty(&s->batches->bulk.batches);
    if (!follows && (staged ? kv__stage_relay(s) : !node_relays(s->node, bytes))) return &s->batches->queue;
    s->batches->bulk.added++;
    if (c) c->last_bulk = s->batches->bulk.added;
    return &s->batches->bulk.batches;
}

void kv__bulk_release(struct kv_server *s)
{
    for (struct kv__pending *p; (p = first_of(&s->batches->bulk.batches));) {
        if (s->leading && !(p->sealed && node_relayed(s->node, p->transfer))) return;
        list_remove(&p->link);
        list_push_back(&s->batches->queue, &p->link);
        s->batches->bulk.released += p->n;
    }
}

static const char *writer_of(const struct kv__pending *p)
{
    const struct kv__waiter *largest = p->waiters;
    for (const struct kv__waiter *w = p->waiters; w < p->waiters + p->n; w++)
        if (w->bytes > largest->bytes) largest = w;
    return largest->conn && largest->conn->conn ? largest->conn->conn->peer : "";
}

static int64_t start_transfer(struct kv_server *s, const struct kv__pending *p)
{
    struct slice data = blob_slice(p->batch.blob);
    if (p->holders.stage) return node_relay_staged(s->node, data, KV_STAGE_HEAD, &p->holders);
    return node_relay(s->node, data, KV_BATCH_HEAD, writer_of(p));
}

void kv__bulk_start(struct kv_server *s)
{
    kv__stage_reply(s);
    if (first_of(&s->batches->queue) && first_of(&s->batches->queue)->sealed)
        return; /* The log takes no more at the moment. */
    list_for_each(link, &s->batches->bulk.batches)
    {
        struct kv__pending *p = container_of(link, struct kv__pending, link);
        if (p->sealed) continue;
        kv__batch_fit(&p->batch);
        int64_t transfer = start_transfer(s, p);
        if (transfer == QE_BUSY) return;
        p->sealed = true;
        p->transfer = (uint64_t)transfer;
        if (node_relayed(s->node, p->transfer)) clock_arm(s->clock, &s->turn, 0);
    }
}
