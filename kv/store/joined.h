/* joined.h - the machines that have joined with a token. Each is a row whose key is `Z` and the token's id, so that a
 * token works once. The rows also reserve node ids, and name the identities of a machine for revocation. */
#ifndef QFS_KV_JOINED_H
#define QFS_KV_JOINED_H

#include "kv/enroll.h"
#include "kv/store/store.h"

struct kv__joined {
    uint8_t token[TOKEN_ID_BYTES], nonce[KV_ENROLL_NONCE_BYTES];
    enum role role;
    uint64_t node; /* 0 for a machine without a node */
    char name[IDENTITY_NAME_MAX + 1];
};

/* Returns the KV_JOIN that records a machine. Its slices point into `machine` and `value`. Applying it raises
 * machine->node above the ids of all earlier rows. */
struct kv_op kv__join_op(const struct kv__joined *machine, struct buf *value);
/* Executes KV_JOIN. It does nothing if the token has a row. */
void kv__join_exec(struct kv__store *st, const struct kv_op *op);
bool kv__joined_find(const struct kv__store *st, const uint8_t token[TOKEN_ID_BYTES], struct kv__joined *out);
bool kv__joined_by_node(const struct kv__store *st, uint64_t node, struct kv__joined *out);
/* Appends, as text16, the serial numbers of all identities that machines with this name have received. */
void kv__joined_serials(const struct kv__store *st, const char *name, struct buf *out);

#endif
