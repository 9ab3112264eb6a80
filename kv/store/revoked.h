/* revoked.h - the replicated set of revoked certificates. Each is a row: `D` and the serial number, with the holder's
 * name as the value. */
#ifndef QFS_KV_REVOKED_H
#define QFS_KV_REVOKED_H

#include "kv/store/query.h"

/* Executes KV_CERT_REVOKE. Returns 0, -EALREADY or -EINVAL. */
int kv__revoke(struct kv__store *st, const struct kv_op *op);
bool kv__is_revoked(const struct kv__store *st, const char *serial);
bool kv__identity_revoked(const struct kv__store *st, const struct identity *id);
/* Executes KV_CERT_LIST. */
int kv__revoked_list(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);

#endif
