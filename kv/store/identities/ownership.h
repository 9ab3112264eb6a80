/* ownership.h - decides which machine owns an identity, and revokes machines.
 *
 * The first of these rules that applies gives the owner:
 *
 *   1. The map knows the identity's origin, because the machine joined with it or it has connected before.
 *   2. The certificate names a machine.
 *   3. The machines that had the certificate's name when it was issued are candidates. The identity is revoked if they
 *      all are. When it connects, it is recorded for the only one that is not revoked, or else becomes a new machine.
 *
 * Rules 2 and 3 ignore a machine that was revoked before the issue, because only the CA can decide to readmit it. */
#ifndef QFS_KV_STORE_OWNERSHIP_H
#define QFS_KV_STORE_OWNERSHIP_H

#include "kv/store/identities/machines.h"

/* Applies rules 1 and 2. */
bool kv__identity_owner(const struct kv__store *st, const struct identity *id, struct kv_machine *out);
bool kv__identity_revoked(const struct kv__store *st, const struct identity *id);
bool kv__machine_revoked(const struct kv__store *st, const struct kv_machine *machine);

/* `node` is the member that uses the identity, or 0. Returns true if KV_IDENTITY_SEEN would change the map. */
bool kv__identity_is_new(const struct kv__store *st, const struct identity *id, uint64_t node);
/* The operations borrow from their arguments. */
struct kv_op kv__identity_seen_op(const struct identity *id, uint64_t node, int64_t now_ms, struct buf *scratch);
void kv__identity_seen_exec(struct kv__store *st, const struct kv_op *op);

/* Afterwards, the machine's revoked_ms is at least `now_ms`. */
struct kv_op kv__machine_revoke_op(const uint8_t id[IDENTITY_ID_BYTES], int64_t now_ms);
void kv__machine_revoke_exec(struct kv__store *st, const struct kv_op *op);

#endif
