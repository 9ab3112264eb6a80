/* revoked.h - the replicated set of revoked certificates. Each is a row: `D` and the serial number, with the holder's
 * name as the value. */
#ifndef QFS_KV_REVOKED_H
#define QFS_KV_REVOKED_H

#include "kv/store/query.h"

/* Executes KV_CERT_REVOKE. Returns 0, -EALREADY or -EINVAL. */
int kv__revoke(struct kv__store *st, const struct kv_op *op);
bool kv__is_revoked(const struct kv__store *st, const char *serial);
void kv__revoked_add(struct kv__store *st, const char *serial, const char *name);
bool kv__revoked_any(const struct kv__store *st, bool (*matches)(const struct kv__store *st, const char *serial));
/* Executes KV_CERT_LIST. */
int kv__revoked_list(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);

#endif
