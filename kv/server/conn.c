/* conn.c - see conn.h. */
#include <stdlib.h>

#include "kv/server/identities/access.h"
#include "kv/server/cluster/clients.h"
#include "kv/store/cluster/eras.h"
#include "raft/handover.h"

#define HEIR_CHECK_NS (10 * NS_PER_MS) /* A transfer can fail without a change of the role. */

struct kv__sender {
    struct buf out;
    uint64_t logged_at; /* when a refusal was last logged */
    uint32_t unlogged;  /* refusals since then */
    void (*on_close)(struct kv__conn *c);
    struct timer redirects; /* that wait for the outcome of a transfer */
    bool holds_redirects;
};

static void release_redirects(struct timer *timer)
{
    struct kv_server *s = timer->arg;
    s->sender->holds_redirects = false;
    list_for_each_safe(link, next, &s->conns)
    {
        struct kv__conn *c = container_of(link, struct kv__conn, link);
        c->refs++;
        if (c->away) kv__send_redirect(c, 0);
        kv__conn_unref(c);
    }
}

void kv__sender_role_changed(struct kv_server *s)
{
    if (s->sender->holds_redirects) clock_arm(s->clock, &s->sender->redirects, 0);
}

void kv__sender_init(struct kv_server *s, void (*on_close)(struct kv__conn *c))
{
    s->sender = xcalloc(1, sizeof *s->sender);
    s->sender->on_close = on_close;
    s->sender->redirects = (struct timer){.fire = release_redirects, .arg = s};
}

void kv__sender_free(struct kv_server *s)
{
    clock_disarm(s->clock, &s->sender->redirects);
    buf_free(&s->sender->out);
    free(s->sender);
}

void kv__conn_unref(struct kv__conn *c)
{
    check(c->refs > 0);
    if (--c->refs > 0) return;
    check(list_empty(&c->held) && list_empty(&c->absent));
    list_remove(&c->link);
    free(c);
}

void kv__conn_close(struct kv__conn *c)
{
    struct conn *conn = c->conn;
    if (!conn) return;
    conn->arg = NULL;
    conn_close(conn);
    c->server->sender->on_close(c);
}

void kv__conn_refuse(struct kv__conn *c, int err, const char *text)
{
    struct kv_server *s = c->server;
    uint64_t now = clock_now(s->clock);
    if (now >= s->sender->logged_at + NS_PER_S) { /* Refusals must not flood the log. */
        trace_warn(s->trace, "refused a client at %s: %s (%u more refused since the last report)", c->conn->peer, text,
                   s->sender->unlogged);
        s->sender->logged_at = now;
        s->sender->unlogged = 0;
    } else {
        s->sender->unlogged++;
    }
    kv__refused_encode(err, text, kv__out(c));
    struct slice v = buf_slice(&s->sender->out);
    conn_send(c->conn, KV_FRAME_REFUSED, &v, 1);
    kv__conn_close(c);
}

void kv__send_frame(struct kv__conn *c, uint8_t type, const struct slice *v, unsigned nv)
{
    if (!c->conn) return;
    int err = conn_send(c->conn, type, v, nv);
    if (!err) {
        for (unsigned i = 0; i < nv; i++) c->offered += v[i].n;
        c->offered += FRAME_HEADER_BYTES;
        kv__flow_sent(c);
        return;
    }
    trace_warn(c->server->trace, "client at %s: %s; closed", c->conn->peer, err_text(err));
    kv__conn_close(c);
}

struct buf *kv__out(struct kv__conn *c)
{
    buf_clear(&c->server->sender->out);
    return &c->server->sender->out;
}

void kv__send_out(struct kv__conn *c, uint8_t type)
{
    struct slice v = buf_slice(&c->server->sender->out);
    kv__send_frame(c, type, &v, 1);
}

static void send_moment(struct kv__conn *c)
{
    if (!c->mount_mode) return;
    struct kv__era era = kv__era_current(c->server->store);
    if (era.latest.era == c->known_moment.era && era.latest.index == c->known_moment.index) return;
    c->known_moment = era.latest;
    struct buf *out = kv__out(c);
    put_u64(out, era.latest.era);
    put_u64(out, era.latest.id);
    put_u64(out, era.latest.index);
    put_u64(out, era.oldest);
    kv__send_out(c, KV_FRAME_MOMENT);
}

void kv__send_reply(struct kv__conn *c, uint64_t id, enum kv_code code, const struct kv_reply *reply)
{
    if (code != KV_ERA_CHECK) send_moment(c);
    struct buf *out = kv__out(c);
    if (reply->update.n) put_slice32(out, reply->update);
    put_u64(out, id);
    put_u8(out, (uint8_t)kv__access_untagged(code));
    kv__reply_encode_head(code, reply, out);
    struct slice v[2] = {buf_slice(out), reply->data};
    bool data = reply->status >= 0 && kv__op_info(code)->reply & R_DATA && reply->data.n;
    if (data && out->n + reply->data.n > FRAME_PAYLOAD_MAX) { /* After a close, the client would only ask again. */
        kv__send_reply(c, id, code, &(struct kv_reply){.status = -E2BIG, .index = reply->index});
        return;
    }
    if (data) kv__clients_count_reply(c, code, reply->data.n);
    kv__traffic_reply(&c->server->traffic, kv_is_change(code), data ? reply->data.n : 0);
    kv__send_frame(c, reply->update.n ? KV_FRAME_REPLY_UPDATE : KV_FRAME_REPLY, v, data ? 2 : 1);
}

void kv__send_redirect(struct kv__conn *c, uint64_t id)
{
    struct kv_server *s = c->server;
    c->away = true;
    if (s->node && node_awaits_heir(s->node)) {
        if (!s->sender->holds_redirects)
            clock_arm(s->clock, &s->sender->redirects, clock_now(s->clock) + HEIR_CHECK_NS);
        s->sender->holds_redirects = true;
        return;
    }
    struct raft_member m = {0};
    bool known = s->leader && s->node && node_member(s->node, s->leader, &m);
    kv__redirect_encode(id, known ? m.id : 0, slice_str(known ? m.addr : ""), kv__out(c));
    kv__send_out(c, KV_FRAME_REDIRECT);
}
