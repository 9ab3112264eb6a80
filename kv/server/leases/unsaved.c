/* unsaved.c - see unsaved.h. */
#include "kv/server/leases/unsaved.h"

#include "kv/server/cluster/clients.h"
#include "kv/server/leases/resends.h"

/* ---- dirty pages ---- */

static enum kv__write_back request(const struct kv__query *q, uint64_t session, uint64_t alive_at)
{
    uint64_t now = clock_now(q->server->clock), arrived = q->parked_at ? q->parked_at : now;
    return kv__resends_write_back(kv__admit_resends(q->server), session, alive_at, arrived, now);
}

bool kv__unsaved_await(const struct kv__query *q)
{
    bool waits = false;
    list_for_each(link, &q->server->conns)
    {
        struct kv__conn *c = container_of(link, struct kv__conn, link);
        struct kv__session session;
        if (!c->conn || !c->releaser.primary) continue;
        if (!kv__session_load(q->server->store->map, c->session, &session) || !session.mount) continue;
        enum kv__write_back progress = request(q, c->session, c->alive_at);
        if (progress == KV_WRITE_BACK_NEW) kv__orphans_prompt(c);
        waits |= progress == KV_WRITE_BACK_NEW || progress == KV_WRITE_BACK_AWAITED;
    }
    return waits;
}

void kv__unsaved_list(const struct kv__query *q, struct kv__result *res)
{
    if (!kv_asks_for_write_back(&q->op)) return;
    for (struct kv__session mount = {0}; kv__session_next(q->server->store->map, mount.id, &mount);) {
        const struct kv_kept_file dirty = {KV_KEPT_DIRTY, slice_of(mount.name, mount.name_n), slice_str("")};
        if (mount.mount && request(q, mount.id, 0) != KV_WRITE_BACK_DONE) kv_kept_file_encode(&dirty, &res->data);
    }
    res->reply.data = buf_slice(&res->data);
}

/* ---- kept pages ---- */

static void log_warning(void *server, const char *text) { trace_warn(((struct kv_server *)server)->trace, "%s", text); }

void kv__unsaved_warn(struct kv_server *s, const char *copy)
{
    struct buf list = {0};
    struct kv_op op = {.code = KV_KEPT_LIST};
    do {
        struct kv__result res = {0};
        kv__kept_query(s->store, 0, &op, &res);
        put_bytes(&list, res.reply.data);
        op.ino = res.reply.off;
        kv__result_free(&res);
    } while (op.ino);
    kv_kept_explain(buf_slice(&list), copy, log_warning, s);
    buf_free(&list);
}
