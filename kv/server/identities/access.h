/* access.h - enforces the roles of authenticated connections, and logs administrative actions. The connection given to
 * these functions must be open. */
#ifndef QFS_KV_ACCESS_H
#define QFS_KV_ACCESS_H

#include "kv/server/server.h"

/* Returns 0 if the connection may request the operation, -EROFS if it may only read, or -EACCES. */
int kv__access_op(const struct kv__conn *c, const struct kv_op *op);
/* Logs an administrative request, and returns whether the connection may make it. */
bool kv__access_audit(const struct kv__conn *c, const char *action);
/* These refuse and close the connection, and return false, if its role does not permit the request. */
bool kv__access_admin(struct kv__conn *c, const struct kv__admin_ask *ask);
bool kv__access_peer(struct kv__conn *c);

/* Session ids are not secret, so a read-only client could otherwise close a writer's session or use up its sequence
 * numbers. The sessions of read-only and confined clients therefore carry a hash of the client's name in their nonce,
 * and those of confined clients their volume, which also limits their backups. If the operation has to change, this
 * appends its encoding to `out`. */
void kv__access_tag_session(const struct kv__conn *c, const struct kv_op *op, struct buf *out);
/* Returns the code that the client has sent, which its reply must carry. */
enum kv_code kv__access_untagged(enum kv_code code);
bool kv__access_session(const struct kv__conn *c, uint64_t session);

/* What a confined identity may see (kv/store/identities/confine.h). The first two return 0 or an error. */
static inline bool kv__confined(const struct kv__conn *c) { return conn_caller(c->conn)->volume[0]; }
int kv__access_query(struct kv__query *q);
int kv__access_watch(const struct kv__conn *c, struct slice key);
/* Returns the volume that now has the path of a confined identity, or 0. */
uint64_t kv__access_volume(const struct kv__conn *c);
/* Removes the lines of a status that name mounts, files or volumes. */
void kv__access_status(const struct kv__conn *c, struct buf *text);

/* Passes new revocations on to the network layer. */
void kv__access_refresh(struct kv_server *s);

#endif
