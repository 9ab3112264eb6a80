/* protection.h - the replicated rules for kv/proto/protection.h.
 *
 * While a directory is being adopted, no inode in it is leased anew, and the first walk passes an inode only once its
 * leases have been returned. Changes of names in the tree and snapshots wait as they would for a lease, so none fails.
 */
#ifndef QFS_KV_STORE_PROTECTION_H
#define QFS_KV_STORE_PROTECTION_H

#include "kv/store/leases/lease_table.h"
#include "kv/store/query.h"

/* These execute VOLUME_PROTECT, VOLUME_ADOPT and VOLUME_SURVEY. */
int kv__protect(struct kv__store *st, const struct kv_op *op);
int kv__adopt(struct kv__store *st, const struct kv_op *op);
int kv__protection_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);
/* Returns the error with which a volume is refused these options, or 0. */
int kv__protection_refusal(const struct kv__store *st, uint32_t options);

/* Returns whether the change has to wait for the end of an adoption. */
bool kv__adoption_delays(const struct kv__store *st, const struct kv_op *op);
/* Returns whether the adoption has to wait for leases, and reports the next ones unless `report` is NULL. */
bool kv__adoption_conflicts(const struct kv__store *st, kv__conflict_fn *report, void *ctx);
void kv__adoption_step(struct kv__store *st);

#endif
