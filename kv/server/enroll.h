/* enroll.h - a node's side of kv/enroll.h. */
#ifndef QFS_KV_SERVER_ENROLL_H
#define QFS_KV_SERVER_ENROLL_H

#include "kv/enroll.h"
#include "kv/server/server.h"

/* enroll.c: handles KV_FRAME_ENROLL on a connection that has an identity. */
void kv__enroll(struct kv__conn *c, struct slice payload);
/* Fills in the members and the time, and encodes the reply. A reply with QE_NOT_LEADER gets the leader. */
void kv__enroll_reply(struct kv_server *s, struct kv_enroll_reply *reply, struct buf *out);
/* Returns true if this node leads and has applied everything that earlier leaders committed. */
bool kv__enroll_leads(const struct kv_server *s);
int64_t kv__enroll_now(const struct kv_server *s);

/* join.c: serves the connections that use a token. */
struct kv__joins {
    struct authority *authority;
    struct list connections; /* oldest first */
    unsigned count;
};
void kv__joins_free(struct kv_server *s);

#endif
