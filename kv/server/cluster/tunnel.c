/* tunnel.c - see tunnel.h. */
#include "kv/server/cluster/tunnel.h"

#include <stdlib.h>

#include "kv/proto/machine.h"
#include "kv/server/identities/access.h"

#define TUNNELS_MAX 256u
#define QUEUED_MAX  ((size_t)2 * MIB) /* above the low mark of a connection, so drained() follows */

/* ---- the follower ---- */

struct tunnel {
    struct list link;
    struct conn *client, *leader;
};

static struct conn *other_end(const struct conn *c)
{
    const struct tunnel *t = c->arg;
    return c == t->client ? t->leader : t->client;
}

/* `closed` is an end that has already closed, or NULL. */
static void destroy(struct tunnel *t, const struct conn *closed)
{
    t->client->arg = t->leader->arg = NULL;
    if (t->client != closed) conn_close(t->client);
    if (t->leader != closed) conn_close(t->leader);
    list_remove(&t->link);
    free(t);
}

static void on_open(struct conn *c)
{
    struct tunnel *t = c->arg;
    struct buf out = {0};
    if (!t) return;
    const struct identity *who = conn_caller(t->client);
    put_slice16(&out, slice_str(t->client->peer));
    if (who->role != ROLE_UNRESTRICTED) {
        kv_identity_encode(who, &out);
        put_u64(&out, (uint64_t)who->expires);
        put_slice16(&out, slice_str(who->volume));
    }
    const struct slice payload = buf_slice(&out);
    /* Without this frame, the client would have the rights of this node. */
    if (conn_send(c, KV_FRAME_FORWARDED, &payload, 1))
        destroy(t, NULL);
    else
        conn_pause(t->client, false);
    buf_free(&out);
}

static void on_frame(struct conn *c, uint8_t type, struct slice payload)
{
    if (!c->arg) return;
    if (conn_send(other_end(c), type, &payload, 1))
        destroy(c->arg, NULL);
    else if (conn_queued(other_end(c)) > QUEUED_MAX)
        conn_pause(c, true);
}

static void on_drained(struct conn *c)
{
    if (c->arg) conn_pause(other_end(c), false);
}

static void on_closed(struct conn *c, int err)
{
    if (c->arg) destroy(c->arg, c);
}

void kv__tunnel_open(struct kv_server *s, struct conn *client)
{
    static const struct conn_cb callbacks = {
        .open = on_open, .frame = on_frame, .drained = on_drained, .closed = on_closed};
    struct raft_member leader;
    unsigned count = 0;
    list_for_each(link, &s->tunnels) count++;
    const bool is_busy = count >= TUNNELS_MAX || conn_crowded(client);
    if (is_busy || s->leading || !s->leader || !node_member(s->node, s->leader, &leader)) {
        conn_close(client);
        return;
    }
    struct tunnel *t = xcalloc(1, sizeof *t);
    list_push_back(&s->tunnels, &t->link);
    t->client = client;
    client->cb = &callbacks;
    client->arg = t;
    conn_pause(client, true);
    t->leader = net_dial(s->net, leader.addr, &callbacks, t);
    conn_patient(t->leader);
    trace_info(s->trace, "the client at %s cannot reach the leader; forwarding its connection", client->peer);
}

void kv__tunnels_free(struct kv_server *s)
{
    list_for_each_safe(link, next, &s->tunnels) destroy(container_of(link, struct tunnel, link), NULL);
}

/* ---- the leader ---- */

static bool read_identity(struct reader *in, struct identity *who)
{
    if (!kv_identity_decode(in, who)) return false;
    who->expires = (int64_t)get_u64(in);
    kv_get_string(in, who->volume, sizeof who->volume);
    return who->role != ROLE_UNRESTRICTED;
}

static bool peer_is_connected_member(const struct kv__conn *c)
{
    struct raft_member members[RAFT_PEERS_MAX];
    for (uint32_t i = node_members(c->server->node, members); i-- > 0;) {
        const struct identity *member = node_member_identity(c->server->node, members[i].id);
        if (member && strcmp(member->origin.serial, c->conn->identity.origin.serial) == 0) return true;
    }
    return false;
}

bool kv__tunnel_expired(const struct kv__conn *c) { return c->conn->forwarded && !peer_is_connected_member(c); }

void kv__tunnel_accept(struct kv__conn *c, struct slice payload)
{
    struct reader in = reader_of(payload);
    struct identity who = {0};
    char peer[sizeof c->conn->peer] = "";
    if (!kv__access_peer(c)) return;
    bool certified = c->conn->identity.role == ROLE_NODE;
    kv_get_string(&in, peer, sizeof peer);
    if (c->conn->forwarded || (certified && !read_identity(&in, &who)) || !reader_done(&in)) {
        kv__conn_refuse(c, QE_FRAME, "the identity of a forwarded client cannot be decoded");
    } else if (!peer_is_connected_member(c)) {
        kv__conn_refuse(c, QE_BUSY, "only a connected member may forward a client; try again");
    } else {
        memcpy(c->conn->peer, peer, sizeof peer);
        conn_set_forwarded(c->conn, &who);
        c->noticed = false;
        c->server->store->local.revocations_enforced = false; /* The follower may not know of the latest one. */
        kv__access_refresh(c->server);
    }
}
