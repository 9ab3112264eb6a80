/* writer.h - lets the leadership follow a lone writer, unless that would cost other clients more than a short pause. */
#ifndef QFS_KV_SERVER_WRITER_H
#define QFS_KV_SERVER_WRITER_H

#include "kv/server/server.h"

/* Call it for each change that a client sends. Returns true if the leadership is now moving to that client's machine,
 * so that the change must be redirected. */
bool kv__writer_takes_lead(const struct kv__conn *c);

#endif
