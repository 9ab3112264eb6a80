/* feed.c - see feed.h. */
#include "kv/server/watches/feed.h"

bool kv__feed_park(struct kv__query *q, const struct kv_reply *reply)
{
    if (q->tries++ > 0 || reply->status < 0 || reply->off > 0) return false;
    kv__query_pause(q);
    list_push_back(&q->conn->absent, &q->link);
    return true;
}

static void wake_connection(struct kv__conn *c)
{
    bool woken = false;
    list_for_each_safe(l, next, &c->absent)
    {
        if (container_of(l, struct kv__query, link)->op.code != KV_FEED_POLL) continue;
        list_remove(l);
        list_push_front(&c->held, l);
        woken = true;
    }
    if (!woken) return;
    c->refs++;
    kv__query_release_held(c);
    kv__conn_unref(c);
}

void kv__feed_wake(struct kv_server *s)
{
    if (!s->store->local.feed.has_news) return;
    s->store->local.feed.has_news = false;
    list_for_each_safe(l, next, &s->conns) wake_connection(container_of(l, struct kv__conn, link));
}
