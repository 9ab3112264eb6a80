/* services.h - the replicated records of services (kv/proto/service.h).
 *
 *   key                value
 *   0x7f | volume      kv_service_encode(), without the fields of a reply */
#ifndef QFS_KV_STORE_SERVICES_H
#define QFS_KV_STORE_SERVICES_H

#include "kv/store/query.h"

/* Executes SERVICE_REPORT, SERVICE_ORDER and SERVICE_DESCRIBE. */
int kv__services_exec(struct kv__store *st, const struct kv_op *op);
int kv__services_list(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);
/* Appends the reply for one volume. Returns false and appends nothing if it has no service. */
bool kv__service_describe(const struct kv__store *st, uint64_t volume, bool has_details, struct buf *out);
/* The current session is about to end because it was silent. No machine is active then for the volumes that it has,
 * because every promise for them has run out. */
void kv__services_holder_is_silent(struct kv__store *st);
void kv__service_forget(struct kv__store *st, uint64_t volume);

#endif
