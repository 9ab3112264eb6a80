/* writer.c - see writer.h. */
#include "kv/server/cluster/writer.h"

#include "kv/server/locks/locks.h"
#include "kv/store/space/copies.h"
#include "raft/handover.h"

#define CLIENTS_MAX 16u /* They all connect again at once, and the new leader makes one TLS handshake at a time. */

/* A new leader starts again to wait for a silent mount, and a forwarded client needs seconds to find its way to it. */
static bool delays_clients(const struct kv_server *s)
{
    if (s->nclients > CLIENTS_MAX || kv__locks_have_silent_holder(s)) return true;
    list_for_each(link, &s->conns)
    {
        const struct kv__conn *c = container_of(link, struct kv__conn, link);
        if (c->conn && (c->conn->forwarded || kv__blocked_waits(c))) return true;
    }
    return false;
}

bool kv__writer_takes_lead(const struct kv__conn *c)
{
    struct kv_server *s = c->server;
    if (!c->conn) return false;
    const uint64_t heir = node_note_writer(s->node, c->conn->forwarded ? "" : c->conn->peer);
    if (!heir || delays_clients(s)) return false;
    if (s->store->local.pins.n) return false; /* A backup reads a tree that the heir may lack. */
    if (kv__member_flags(s->store->map, heir) & (MEMBER_OUT | MEMBER_DRAINING)) return false;
    node_follow_writer(s->node);
    return true;
}
