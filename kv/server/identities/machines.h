/* machines.h - keeps the machine rows up to date with the identities that connect, and reports them. */
#ifndef QFS_KV_SERVER_MACHINES_H
#define QFS_KV_SERVER_MACHINES_H

#include "kv/server/server.h"

/* The leader records the identity of a client, and once a second those of the members, unless the map has them. */
void kv__machines_notice(struct kv__conn *c);
void kv__machines_tick(struct kv_server *s);
/* Appends a status line with the host name of each member. */
void kv__machines_status(struct kv_server *s, struct buf *out);

#endif
