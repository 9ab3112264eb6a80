/* tight.h (public) - the list of accounts whose growth a write-back mount must not complete by itself.
 *
 * A streamed change is never refused. A tight volume therefore has no exclusive leases, but a lease on a directory does
 * not say which users will create files in it. The leader instead lists the users and groups that are tight, and all
 * accounts that retain too much (kv/server/space/quotas.h).
 *
 * Each LEASE_POLL names the holder's list by a tag, and every renewal carries the current list until the tag matches.
 * A lost reply or a new leader thus needs no special case, and no lease outlives a change by more than its validity.
 *
 * The list is a u8 enum kv_tight_rule, followed by the ascending u64 ids of the exceptions to that rule. */
#ifndef QFS_KV_PROTO_TIGHT_H
#define QFS_KV_PROTO_TIGHT_H

#include "kv/proto/quota.h"

enum kv_tight_rule { KV_TIGHT_NONE, KV_TIGHT_USERS /* all but root */, KV_TIGHT_ALL };
#define KV_TIGHT_EXCEPTIONS_MAX 4096U /* A list that would have more has all accounts. */

/* Returns bits for the FLAGS of LEASE_POLL. They are 0 only if the list has no bytes. */
uint32_t kv_tight_tag(struct slice list);
bool kv_tight_has(struct slice list, uint64_t account);
static inline bool kv_tight_has_any(struct slice list) { return list.n > 1 || (list.n && list.p[0] != KV_TIGHT_NONE); }

/* Reports the accounts for which a rename or a change of attributes may leave an old version (kv/store/space/payers.c).
 * It reports none for shrinking a file, or for a chmod or chattr that the owner needs to delete files. */
void kv_retainers(const struct fs *fs, const struct kv_op *op, kv_payer_fn *visit, void *ctx);

#endif
