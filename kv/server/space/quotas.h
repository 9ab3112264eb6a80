/* quotas.h - the leader's part of quotas: what snapshots retain for each account, and the list of tight accounts.
 *
 * The retained bytes come from a survey (fs/snapshots/yield.h), which runs only for a query or while the cluster is at
 * least KV_RETAINED_PERCENT full. In that state, an account that retains more than its limit cannot write data, so it
 * cannot cause the deletion of snapshots that others need. All of this follows from the present state, and none is
 * replicated.
 *
 * Likewise, while the memory budget is that full, an account that retains too much metadata (fs/accounts/owners.h)
 * cannot grow.
 */
#ifndef QFS_KV_SERVER_QUOTAS_H
#define QFS_KV_SERVER_QUOTAS_H

#include "kv/server/server.h"

#define KV_RETAINED_PERCENT 80U

void kv__quotas_init(struct kv_server *s);
void kv__quotas_free(struct kv_server *s);
void kv__quotas_tick(struct kv_server *s);

/* Applies the limits on retained data. Returns 0, -EDQUOT, or KV__ADMIT_WAIT if the change `lacks_space` and the first
 * survey has not finished. */
int kv__quotas_admit(struct kv_server *s, const struct kv_op *op, bool lacks_space);
/* Returns the list of kv/proto/tight.h, which is valid until the next call. It has no bytes before the first setting.
 */
struct slice kv__quotas_tight(struct kv_server *s);
/* Replies to QUOTA_LIST and QUOTA_GET. `informed` is the result of kv__leases_informed(). */
void kv__quotas_query(const struct kv__query *q, bool informed, struct kv__result *res);
/* Appends a line for each account that is nearly full or cannot write, and for the largest retainer of each kind. */
void kv__quotas_status(const struct kv_server *s, struct buf *out);

#endif
