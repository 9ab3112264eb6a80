/* machines.h - the names of the members' machines. */
#ifndef QFS_KV_SERVER_MACHINES_H
#define QFS_KV_SERVER_MACHINES_H

#include "kv/server/server.h"

/* Appends a status line with the host name of each member. */
void kv__machines_status(struct kv_server *s, struct buf *out);

#endif
