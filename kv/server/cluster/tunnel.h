/* tunnel.h - lets a client that cannot reach the leader use it through a follower.
 *
 * The follower opens one connection to the leader for each such client, names the client's identity in the first frame,
 * and then copies frames in both directions. The leader applies that identity's rights. It believes only a connected
 * member, which could write to the log anyway. */
#ifndef QFS_KV_SERVER_TUNNEL_H
#define QFS_KV_SERVER_TUNNEL_H

#include "kv/server/server.h"

/* The follower: takes over a client's connection, and closes it if there is no leader to forward to. It also closes
 * that of a client in a crowd, which has probably timed out in the leader's queue: a tunnel would triple the handshakes
 * that the client costs the leader. */
void kv__tunnel_open(struct kv_server *s, struct conn *client);
void kv__tunnels_free(struct kv_server *s);

/* The leader: handles KV_FRAME_FORWARDED. */
void kv__tunnel_accept(struct kv__conn *c, struct slice payload);
/* Whether the connection comes through a node that has since been removed, revoked or disconnected. */
bool kv__tunnel_expired(const struct kv__conn *c);

#endif
